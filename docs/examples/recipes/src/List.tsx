import type { KissVDB } from 'kissvdb';
import { useLive } from 'kissvdb/react';
import { useState } from 'react';
import { Card } from './Card';
import { Problem } from './Form';

const PAGE = 20;

const useRecipes = (db: KissVDB, limit: number) => useLive(db, 'CALL recipes', { limit }, { keep_previous: true });
export type Recipe = ReturnType<typeof useRecipes>['rows'][number];

/** The newest recipes. When the end of the list comes near, the query grows, and the rows stay while it loads. */
export function List({ db, signedIn }: { db: KissVDB, signedIn: boolean }) {
  const [limit, setLimit] = useState(PAGE);
  const { rows, offset, error, loading } = useRecipes(db, limit);
  function watchEnd(end: HTMLDivElement) {
    const grow = (entries: IntersectionObserverEntry[]) => entries.some(e => e.isIntersecting) && setLimit(limit + PAGE);
    const observer = new IntersectionObserver(grow, { rootMargin: '800px' });
    observer.observe(end);
    return () => observer.disconnect();
  }
  return (
    <main aria-busy={loading}>
      {rows.map(recipe => <Card key={recipe.id} db={db} signedIn={signedIn} recipe={recipe} offset={offset} />)}
      {rows.length === limit && <div ref={watchEnd} />}
      <Problem error={error} />
    </main>
  );
}
