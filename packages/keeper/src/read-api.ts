/** The interface through which a keeper reads from the Kubernetes API server. @module */

/**
 * Reads one path of the API server, such as an object or a container's log.
 * @returns The response body, or undefined if the object does not exist or the container has not started.
 * @throws KeeperError of the kind `denied` or `unavailable`.
 */
export type ReadApi = (path: string) => Promise<string | undefined>;
