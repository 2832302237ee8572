/** The interfaces through which keepers and unsealers use the Kubernetes API server. @module */

/**
 * Reads one path of the API server, such as an object or a container's log.
 * @returns The response body, or undefined if the object does not exist or the container has not started.
 * @throws KeeperError of the kind `denied` or `unavailable`.
 */
export type ReadApi = (path: string) => Promise<string | undefined>;

/**
 * Replaces one object of the API server. The object must name the `resourceVersion` that it replaces.
 * @returns False if the object has changed since that version.
 * @throws KeeperError of the kind `denied` or `unavailable`.
 */
export type ReplaceApi = (path: string, object: object) => Promise<boolean>;
