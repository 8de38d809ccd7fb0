// Shows a blob as a file, which the user can look at, download and replace.

import { download } from '../dialog.js';
import { h, show } from '../dom.js';
import { bytes as formatSize, t } from '../i18n.js';
import { toBase64, toHex } from './bytes.js';

/** The largest value that a cluster stores. */
const MAX_BYTES = 8 << 20;

/** The longer side of a preview, in pixels. */
const PREVIEW_SIDE = 800;

/** A larger image gets no preview. Decoding takes four bytes for each pixel, even if the file is tiny. */
const MAX_PIXELS = 64e6;

/** The images that get a preview, by their first bytes in hexadecimal. None of these formats can hold a script. */
const IMAGES = Object.entries({
  png: /^89504e470d0a1a0a/,
  jpg: /^ffd8ff/,
  gif: /^474946383[79]61/,
  webp: /^52494646.{8}57454250/,
  avif: /^.{8}66747970617669(66|73)/,
});

/** Returns the file extension of the image that begins with these hexadecimal digits, if there is one.
 *  @type {(digits: string) => string | undefined} */
export const imageExtension = digits => IMAGES.find(([, start]) => start.test(digits))?.[0];

/** Reads the dimensions of an image, whose pixels are decoded only when it is drawn. It returns undefined if the image
 *  is damaged. Unlike an object URL, a data URL does not have the origin of the console.
 *  @type {(bytes: Uint8Array) => Promise<HTMLImageElement | undefined>} */
const load = bytes => new Promise(resolve => {
  const image = new Image();
  image.onload = () => resolve(image);
  image.onerror = () => resolve(undefined);
  image.src = `data:application/octet-stream;base64,${toBase64(bytes)}`;
});

/** @param {HTMLImageElement} image */
function draw(image) {
  const scale = Math.min(1, PREVIEW_SIDE / Math.max(image.width, image.height));
  const width = Math.ceil(image.width * scale);
  const height = Math.ceil(image.height * scale);
  const canvas = h('canvas', { width, height, role: 'img', 'aria-label': t('Preview') });
  canvas.getContext('2d')?.drawImage(image, 0, 0, width, height);
  return canvas;
}

/** The size and the preview of a blob, with the buttons that download and replace it. */
export class FilePanel {
  #name;
  #owner;
  /** @type {Uint8Array | undefined} */ #bytes;
  /** @type {string | undefined} */ #extension;
  #preview = h('div', { class: 'preview' });
  #facts = h('small');
  #picker = h('input', { type: 'file', hidden: true, onchange: () => this.#read() });
  #download = h('button', { type: 'button', onclick: () => this.#save() }, t('Download'));
  #choose = h('button', { type: 'button', onclick: () => this.#picker.click() }, t('Choose a file'));
  buttons = h('div', {}, this.#download, this.#choose, this.#picker);
  element = h('section', { class: 'file' }, this.#preview, this.#facts, this.buttons);

  /**
   * @param {string} name the name of a downloaded file, without its extension
   * @param {{chosen: (bytes: Uint8Array) => void, failed: (message: string) => void}} owner
   */
  constructor(name, owner) {
    this.#name = name;
    this.#owner = owner;
  }

  /** @param {boolean} locked */
  set locked(locked) { this.#choose.disabled = locked; }

  focus() { this.#download.focus(); }

  /** @param {Uint8Array | undefined} bytes undefined if there is no blob */
  async show(bytes) {
    this.#bytes = bytes;
    this.#extension = bytes && imageExtension(toHex(bytes.subarray(0, 12)));
    this.#download.hidden = !bytes;
    show(this.#facts, bytes && formatSize(bytes.length));
    show(this.#preview);
    if (!bytes || !this.#extension) return;
    const image = await load(bytes);
    if (!image || bytes !== this.#bytes) return;
    this.#facts.append(` · ${this.#extension.toUpperCase()} · ${image.width} × ${image.height}`);
    if (image.width * image.height <= MAX_PIXELS) show(this.#preview, draw(image));
  }

  #save() { download(`${this.#name}.${this.#extension ?? 'bin'}`, new Blob([this.#bytes ?? ''])); }

  async #read() {
    const [file] = this.#picker.files ?? [];
    this.#picker.value = ''; // Otherwise choosing the same file again would cause no event.
    if (!file) return;
    try {
      if (file.size > MAX_BYTES) throw new Error(t('The file is larger than {size}.', { size: formatSize(MAX_BYTES) }));
      this.#owner.chosen(new Uint8Array(await file.arrayBuffer()));
    } catch (/** @type {any} */ error) {
      this.#owner.failed(error.message);
    }
  }
}
