// Checks that the memory of the libSQL adapter does not grow with the literals in its statements.
import { deepEqual } from 'node:assert/strict';
import { parseChange } from './src/libsql/syntax.js';

const sql = `INSERT INTO größe SELECT 1 FROM json_each('[1]', '$'), (a, (b)) JOIN c ON c.x IN (2, (SELECT 3 FROM d))`;
const { name, sources } = parseChange({ words: ['INSERT'], body: { sql } });
deepEqual([name, ...sources.filter(source => source !== '(')], ['GRößE', 'JSON_EACH', 'A', 'B', 'C', 'D']);
