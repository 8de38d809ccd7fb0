import type { CallValue, KissVDB } from 'kissvdb';
import { useLive } from 'kissvdb/react';
import { useState } from 'react';
import { Card } from './Card';
import { Problem } from './Form';

/** Follows all recipes down to `seen`, and 20 more. With a fixed limit, each new recipe would push out the last one. */
const useRecipes = (db: KissVDB, seen: CallValue) => useLive(db, 'CALL recipes', { seen }, { keep_previous: true });
export type Recipe = ReturnType<typeof useRecipes>['rows'][number];

/** The newest recipes. When the end of the list comes near, the query grows, and the rows stay while it loads. */
export function List({ db, signedIn }: { db: KissVDB, signedIn: boolean }) {
  const [seen, setSeen] = useState<CallValue>(null);
  const { rows, offset, error, loading } = useRecipes(db, seen);
  function watchEnd(end: HTMLDivElement) {
    const grow = (entries: IntersectionObserverEntry[]) => entries.some(e => e.isIntersecting) && setSeen(rows.at(-1)!.id);
    const observer = new IntersectionObserver(grow, { rootMargin: '3000px' });
    observer.observe(end);
    return () => observer.disconnect();
  }
  return (
    <main aria-busy={loading}>
      {rows.map(recipe => <Card key={recipe.id} db={db} signedIn={signedIn} recipe={recipe} offset={offset} />)}
      {rows.length > 0 && <div ref={watchEnd} />}
      <Problem error={error} />
    </main>
  );
}
