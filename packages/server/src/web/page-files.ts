/** Provides the static files that the web listener serves. @module */

/** One static file. `type` is its media type. */
export interface PageFile {
  readonly type: string;
  readonly body: Uint8Array;
}

/** The static files by request path, such as `/` or `/page.js`. */
export type PageFiles = ReadonlyMap<string, PageFile>;

const index = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Letterlock</title>
<p>To use this link, pass it to <code>letterlock link open</code> or <code>letterlock link submit</code>.</p>
</html>
`;

/** Returns the files of the page that opens links. The server calls it once, and only if the web listener is on. */
export function loadPageFiles(): PageFiles {
  return new Map([['/', { type: 'text/html; charset=utf-8', body: Buffer.from(index) }]]);
}
