/** The interface that each benchmark of `make bench-kubernetes` implements. @module */
import type { BenchCluster } from './bench-cluster.ts';

export interface BenchmarkOptions {
  /** The measured duration of each load, which follows a warm-up of `warmUpSeconds`. */
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** The number of pods of each kind to start. */
  readonly pods: number;
  /** The size of the larger burst of pods. The default is close to the capacity of one node. */
  readonly manyPods: number;
  readonly bindings: number;
  /** The larger number of single-key changes after which a read is measured. */
  readonly changes: number;
  /** The duration of benchmarks that take samples over time. */
  readonly minutes: number;
  readonly print: (line: string) => void;
  /** Returns a real cluster with the service installed. The first call boots it. */
  readonly cluster: () => Promise<BenchCluster>;
}

export interface Benchmark {
  /** A one-line description, for the usage text and the benchmark's heading. */
  readonly description: string;
  readonly run: (options: BenchmarkOptions) => Promise<void>;
}
