import { useState, type ReactNode, type SubmitEvent } from 'react';

type Props = { label: string, send: (fields: Record<string, any>) => Promise<unknown>, children?: ReactNode };

/** A form that sends its fields. If that fails, it keeps them and shows the reason. */
export function Form({ label, send, children }: Props) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<Error>();
  async function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = event.currentTarget;
    const fields = Object.fromEntries(new FormData(form));
    setBusy(true);
    setError(undefined);
    await send(fields).then(() => form.reset(), setError);
    setBusy(false);
  }
  return <form onSubmit={submit}>{children}<button disabled={busy}>{label}</button><Problem error={error} /></form>;
}

export function Problem({ error }: { error?: Error }) {
  return error && <p role="alert">{error.message}</p>;
}
