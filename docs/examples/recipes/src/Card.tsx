import { KissVDB } from 'kissvdb';
import { useLive } from 'kissvdb/react';
import { useState } from 'react';
import { nodes } from './config';
import { Form, Problem } from './Form';
import type { Recipe } from './List';

type Props = { db: KissVDB, signedIn: boolean, recipe: Recipe, offset: number };

export function Card(props: Props) {
  const { db, recipe } = props;
  const [open, setOpen] = useState(false);
  const { rows: [text], error } = useLive(db, 'CALL steps', { recipe: recipe.id }, { enabled: open });
  return (
    <article>
      <figure>{recipe.photo && <Photo key={recipe.photo} id={recipe.photo} />}</figure>
      <hgroup>
        <h2><button aria-expanded={open} onClick={() => setOpen(!open)}>{recipe.title}</button></h2>
        <p>by {recipe.author}</p>
      </hgroup>
      {recipe.draft ? <mark>Private draft</mark> : <Like {...props} />}
      {open && <section>
        <p>{text?.steps}</p>
        <Problem error={error} />
        {recipe.mine ? <Tools {...props} /> : null}
        {recipe.draft ? null : <Comments {...props} />}
      </section>}
    </article>
  );
}

/** An image does not fail over as the client does, so it tries the nodes in turn. */
function Photo({ id }: { id: string }) {
  const [node, setNode] = useState(0);
  const url = new KissVDB(nodes[node]).fileURL('photo', { id });
  return <img src={url} alt="" loading="lazy" onError={() => setNode(Math.min(node + 1, nodes.length - 1))} />;
}

/** Shows the user's wish at once, and until the rows have reached the offset of its write. */
function Like({ db, signedIn, recipe, offset }: Props) {
  const [wish, setWish] = useState({ liked: 0, until: 0 });
  const liked = offset < wish.until ? wish.liked : recipe.liked;
  async function toggle() {
    setWish({ liked: 1 - liked, until: Infinity });
    const until = await db.exec('CALL set_like', { recipe: recipe.id, liked: 1 - liked }).then(() => db.offset, () => 0);
    setWish({ liked: 1 - liked, until });
  }
  return (
    <button title="Like" aria-pressed={liked === 1} disabled={!signedIn || wish.until === Infinity} onClick={toggle}>
      {liked ? '♥' : '♡'} {recipe.likes - recipe.liked + liked}
    </button>
  );
}

function Tools({ db, recipe: { id, draft } }: Props) {
  return (
    <nav>
      <Form label="Upload photo" send={({ file }) => db.upload('set_photo', file, { recipe: id })}>
        <input type="file" name="file" aria-label="Photo" accept="image/jpeg,image/png,image/webp" required />
      </Form>
      {draft ? <Form label="Publish" send={() => db.exec('CALL publish', { recipe: id })} /> : null}
      <Form label="Delete" send={() => db.exec('CALL delete_recipe', { recipe: id })} />
    </nav>
  );
}

function Comments({ db, signedIn, recipe }: Props) {
  const { rows, error } = useLive(db, 'CALL comments', { recipe: recipe.id });
  return <>
    {signedIn && <Form label="Comment" send={({ body }) => db.exec('CALL add_comment', { recipe: recipe.id, body })}>
      <input name="body" aria-label="Comment" placeholder="How did it turn out?" required maxLength={500} />
    </Form>}
    <ul>{rows.map(({ id, author, body }) => <li key={id}><b>{author}</b> {body}</li>)}</ul>
    <Problem error={error} />
  </>;
}
