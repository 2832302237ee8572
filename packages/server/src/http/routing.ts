/** Matches a method and path against the route table, one whole segment at a time. @module */
import {
  withDescription,
  hash,
  identifier,
  matching,
  ProblemError,
  routes,
  type Reader,
  type Route,
  type RouteName,
} from '@letterlock/protocol';

/** Values of the path's variable segments, by name. */
export type Segments = Readonly<Record<string, string>>;

export interface RouteMatch {
  readonly name: RouteName;
  readonly route: Route;
  readonly segments: Segments;
}

/**
 * The validator for each variable segment, indexed by the segment that precedes it (for example, `wraps` for a wrap's
 * ID).
 */
export const segmentReaders: Readonly<Record<string, Reader<string>>> = {
  wraps: withDescription('Envelope id', identifier),
  links: withDescription('Link id', identifier),
  identities: withDescription('Identity id', hash),
  bindings: withDescription(
    'Namespace of the SecretBinding',
    matching(/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/, 'a namespace', 'shop'),
  ),
  '{ns}': withDescription(
    'Name of the SecretBinding',
    matching(/^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/, 'the name of a binding', 'orders-db'),
  ),
};

interface Node {
  readonly fixed: Map<string, Node>;
  readonly methods: Map<string, { readonly name: RouteName; readonly route: Route }>;
  variable: { readonly name: string; readonly form: Reader<string>; readonly node: Node } | undefined;
}

const root = buildTree();
const noSegments: Segments = {};

/**
 * Finds the route that serves a request.
 * @param path - A path that `isRequestPath` has accepted.
 * @throws 'not_found', 'method_not_allowed' or 'bad_request'.
 */
export function findRoute(method: string, path: string): RouteMatch {
  let node = root;
  let segments: Record<string, string> | undefined;
  let malformed = false;
  for (const segment of path.slice(1).split('/')) {
    const fixed = node.fixed.get(segment);
    if (fixed !== undefined) node = fixed;
    else if (node.variable === undefined) throw new ProblemError('not_found', { reason: 'no_such_route' });
    else {
      malformed ||= !isValidSegment(node.variable.form, segment);
      segments = { ...segments, [node.variable.name]: segment };
      node = node.variable.node;
    }
  }
  if (node.methods.size === 0) throw new ProblemError('not_found', { reason: 'no_such_route' });
  const found = node.methods.get(method);
  if (found === undefined) {
    throw new ProblemError('method_not_allowed', { reason: 'method_undeclared', allow: [...node.methods.keys()] });
  }
  if (malformed) {
    throw new ProblemError('bad_request', {
      reason: 'bad_path',
      detail: 'A segment of the path is not a valid identifier',
    });
  }
  return { ...found, segments: segments ?? noSegments };
}

function isValidSegment(form: Reader<string>, segment: string): boolean {
  try {
    form(segment, '');
    return true;
  } catch {
    return false;
  }
}

function buildTree(): Node {
  const tree = createNode();
  for (const [name, route] of Object.entries(routes) as readonly (readonly [RouteName, Route])[]) {
    let node = tree;
    let previous = '';
    for (const segment of route.path.slice(1).split('/')) {
      node = getOrCreateChild(node, segment, previous);
      previous = segment;
    }
    node.methods.set(route.method, { name, route });
  }
  return tree;
}

function getOrCreateChild(node: Node, segment: string, previous: string): Node {
  const variable = /^\{(\w+)\}$/.exec(segment)?.[1];
  if (variable === undefined) {
    const child = node.fixed.get(segment) ?? createNode();
    node.fixed.set(segment, child);
    return child;
  }
  const form = segmentReaders[previous];
  if (form === undefined) throw new TypeError(`No validator is defined for the path segment after ${previous}`);
  node.variable ??= { name: variable, form, node: createNode() };
  return node.variable.node;
}

function createNode(): Node {
  return { fixed: new Map(), methods: new Map(), variable: undefined };
}
