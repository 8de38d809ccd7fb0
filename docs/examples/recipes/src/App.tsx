import type { KissVDB } from 'kissvdb';
import { useLive } from 'kissvdb/react';
import { useState } from 'react';
import { Form } from './Form';
import { List } from './List';
import type { AppProps } from './main';
import './style.css';

export function App({ db, session, signedIn }: AppProps) {
  const { rows: [me] } = useLive(db, 'CALL me', {}, { enabled: signedIn });
  return <>
    <title>Recipes</title>
    <header>
      <h1>Recipes</h1>
      <span>{me?.name}</span>
      <Form label={signedIn ? 'Sign out' : 'Sign in'} send={() => (signedIn ? session.signOut() : session.signIn())} />
    </header>
    <aside>
      <h2>Share a recipe</h2>
      {signedIn ? <NewRecipe db={db} /> : <p>Sign in to write, like and comment.</p>}
      <h2>Ask the kitchen</h2>
      <Questions db={db} />
    </aside>
    <List db={db} signedIn={signedIn} />
  </>;
}

function NewRecipe({ db }: { db: KissVDB }) {
  return (
    <Form label="Save draft" send={({ title, steps }) => db.exec('CALL add_recipe', { title, steps })}>
      <input name="title" aria-label="Title" placeholder="Title" required maxLength={60} />
      <textarea name="steps" aria-label="Steps" placeholder="Steps" required maxLength={5000} rows={4} />
    </Form>
  );
}

/** The errors of a cluster that does not serve the tips yet. */
const NOT_SET_UP = ['unauthorized', 'forbidden', 'not_found'];

function Questions({ db }: { db: KissVDB }) {
  const [answer, setAnswer] = useState('');
  async function ask(text: string) {
    try {
      const { hits } = await db.documents('tips').ask({ text, limit: 1 });
      setAnswer(hits[0]?.passage ?? 'The kitchen has no tip for that.');
    } catch (error: any) {
      if (!NOT_SET_UP.includes(error.code)) throw error;
      setAnswer('The kitchen has no tips yet. “Answer questions” in docs/TUTORIAL.md adds them.');
    }
  }
  return <>
    <Form label="Ask" send={({ question }) => ask(question)}>
      <input name="question" aria-label="Question" placeholder="What if my soup is too salty?" required />
    </Form>
    <output>{answer}</output>
  </>;
}
