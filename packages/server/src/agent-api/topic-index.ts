/**
 * Records which topics each subscriber follows, so that a change finds its subscribers without a scan.
 * @module
 */

export class TopicIndex<T> {
  readonly #byTopic = new Map<string, Set<T>>();
  readonly #bySubscriber = new Map<T, readonly string[]>();

  /** Replaces the topics of a subscriber. An empty list removes the subscriber. */
  set(subscriber: T, topics: readonly string[]): void {
    const before = this.#bySubscriber.get(subscriber) ?? [];
    if (before.length === topics.length && before.every((topic, index) => topic === topics[index])) return;
    for (const topic of before) {
      const subscribers = this.#byTopic.get(topic);
      subscribers?.delete(subscriber);
      if (subscribers?.size === 0) this.#byTopic.delete(topic);
    }
    for (const topic of topics) this.#byTopic.set(topic, (this.#byTopic.get(topic) ?? new Set<T>()).add(subscriber));
    if (topics.length === 0) this.#bySubscriber.delete(subscriber);
    else this.#bySubscriber.set(subscriber, topics);
  }

  find(topic: string): Iterable<T> {
    return this.#byTopic.get(topic) ?? [];
  }
}
