/** Builds elements, and replaces the content of the page. Strings always become text nodes, never markup. @module */

/** The content of an element. Undefined is skipped. */
export type Content = Node | string | undefined;

/** The heading of a screen, with the colour of its border. `name` identifies the screen in the document. */
export interface ScreenHeading {
  readonly name: string;
  readonly title: string;
  readonly tone?: 'good' | 'closed' | 'bad';
}

/** Creates an element with attributes and content. */
export function create<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Readonly<Record<string, string>>,
  ...content: readonly Content[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...content.filter((each) => each !== undefined));
  return element;
}

/** Replaces the screen. The focus moves to the heading, so that screen readers announce it and Tab continues there. */
export function showScreen({ name, title, tone }: ScreenHeading, ...content: readonly Content[]): void {
  const heading = create('h1', { tabindex: '-1' }, title);
  const attributes = { id: 'screen', 'data-screen': name, 'data-tone': tone ?? 'plain' };
  document.querySelector('#screen')!.replaceWith(create('div', attributes, heading, ...content));
  document.title = `${title} · Letterlock`;
  heading.focus({ preventScroll: true });
}

/** Shows why the page cannot reach the service. An empty text removes the message. */
export function showConnectionProblem(text: string): void {
  const region = document.querySelector('#connection')!;
  // Screen readers would announce the same text again at each attempt.
  if (region.textContent !== text) region.textContent = text;
}
