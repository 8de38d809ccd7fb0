/** Returns an element that the page is known to have.
 *  @type {(selector: string, parent?: ParentNode) => HTMLElement} */
export function element(selector, parent = document) {
  return /** @type {HTMLElement} */ (parent.querySelector(selector));
}

/** Runs an action of the user, and shows its error if it fails.
 *  @type {(action: () => unknown) => Promise<void>} */
export async function attempt(action) {
  element('#problem').textContent = '';
  try {
    await action();
  } catch (/** @type {any} */ error) {
    // If a refused token cannot be replaced, the cause says why.
    element('#problem').textContent = (error.code === 'unauthorized' && error.cause?.message) || error.message;
  }
}

/** Passes the text of a form's only field to an action, and clears the field if the action succeeds.
 *  @type {(form: HTMLElement, action: (text: string) => unknown) => void} */
export function onSubmit(form, action) {
  const input = /** @type {HTMLInputElement} */ (element('input', form));
  const button = /** @type {HTMLButtonElement} */ (element('button', form));
  form.onsubmit = async event => {
    event.preventDefault();
    button.disabled = true;
    await attempt(async () => {
      await action(input.value.trim());
      input.value = '';
    });
    button.disabled = false;
  };
}
