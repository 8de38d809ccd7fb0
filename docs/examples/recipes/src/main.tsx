import { KissVDB } from 'kissvdb';
import { Session } from 'kissvdb/signin';
import { createRoot } from 'react-dom/client';
import { App } from './App';
import { nodes, provider } from './config';

export type AppProps = { db: KissVDB, session: Session, signedIn: boolean };

const root = createRoot(document.getElementById('root')!);
let current: AbortController | undefined;

// Each user gets another client and another React key, so that no row or half-typed text of the previous user remains.
const session: Session = new Session(provider, signedIn => {
  current?.abort();
  current = new AbortController();
  const user = signedIn ? { key: session.token, on_refused: session.refused } : {};
  const db = new KissVDB(nodes, { ...user, signal: current.signal, learn: false });
  root.render(<App key={Math.random()} db={db} session={session} signedIn={signedIn} />);
});
session.start().catch((error: Error) => alert(error.message));
