-- Anybody can call these queries, without signing in.

-- name: totals
SELECT id, label, votes FROM totals ORDER BY id;
