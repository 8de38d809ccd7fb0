import { ask, copyable } from './dialog.js';
import { h, show } from './dom.js';
import { quote, session } from './session.js';
import { t } from './i18n.js';

const DATABASE = /\.(sql|db|sqlite3?)(\.(gz|zst|bz2))?$/i;
const NEEDS_CONVERSION = /\.(xlsx?|ods|numbers|parquet)$/i;
const OTHER_ROWS = /\.(csv|tsv|tab|geojson|gz|zst|bz2)$/i;

/** Returns whether the name of a file shows that the console cannot read it.
 *  @type {(file: string) => boolean} */
export const needsCommand = file => [DATABASE, NEEDS_CONVERSION, OTHER_ROWS].some(pattern => pattern.test(file));

/**
 * Shows the command that imports a file into this cluster.
 * @param {string} target is ignored if the file holds a whole SQL database
 * @param {string} file
 * @param {string[]} [flags]
 */
export function importCommand(target, file, flags = []) {
  const path = file.replace(NEEDS_CONVERSION, '.csv').replace(/^-/, './-');
  const words = [...DATABASE.test(file) ? ['sql', path] : [target, path, ...flags], '--endpoints', session.url];
  const quoted = words.map(word => (/^[\w./:-]+$/.test(word) ? word : quote(word)));
  return h('div', { class: 'import-command' },
    NEEDS_CONVERSION.test(file) && h('p', {}, t('Save the file as CSV first.')),
    h('p', {}, t('Run this command in the folder of the file:')), copyable(`kissvdb import ${quoted.join(' ')}`),
    !!session.key && h('small', {}, t('It reads the key or token from RUSTKISS_API_KEY.')));
}

/**
 * Creates a button that shows the command for a file that the user chooses.
 * @param {string} [table] by default, the table is named after the file
 */
export function sqlImportButton(table) {
  const onclick = () => {
    const command = h('div');
    const update = () => {
      const name = file.files?.[0]?.name ?? (table === undefined ? 'database.db' : 'rows.csv');
      show(command, importCommand(`sql/${table ?? name.split('.')[0]}`, name));
    };
    const file = h('input', { type: 'file', onchange: update });
    update();
    ask({ title: t('Import'), body: [h('label', {}, t('File'), file), command,
      h('small', {}, t('For a CSV file from PostgreSQL, add --dialect postgres.'), ' ',
        t('For a file that MySQL wrote with INTO OUTFILE, add --dialect mysql.'))] });
  };
  return session.grants.may('write', 'sql') && h('button', { onclick }, t('Import'));
}
