/**
 * Benchmark results on which `caskade size` is based. The first group measures one node of a ten-node cluster on a
 * dedicated core.
 * Written by `npm run -s bench -- capacity --save`.
 */
export const measured = {
  /**
   * Main-thread CPU time per operation at pipeline depths 1, 16 and 64, summed over all nodes, with 70 % reads and
   * requests sent to the leaders.
   */
  pipeline1Us: 21.2,
  pipeline16Us: 8.3,
  pipeline64Us: 6.5,
  /** Number of records that the benchmarked node held. */
  nodeRecords: 50000000,
  /** Additional CPU time per operation when a node holds ten times as many records. */
  tenfoldUs: 0.72,
  /** CPU time per record written by a flush or compaction. */
  recordUs: 0.6,
  /**
   * Operations per second with p99 below 10 ms at pipeline depth 16, while the node retains the log entries that a dead
   * peer has missed.
   */
  below10MsPerSecond: 26920,
  /**
   * CPU time per record of a backup, a restore and a partition copy, either summed over all nodes or in the CLI process
   * (`…CommandUs`).
   * Written by `npm run -s bench -- bulk --save`.
   */
  backupNodesUs: 5.11,
  backupCommandUs: 3.13,
  restoreNodesUs: 22.77,
  restoreCommandUs: 3.06,
  copyUs: 23.72,
  /**
   * CPU time per operation in a multi-master bucket, relative to a strong (leader-ordered) bucket, at pipeline depths
   * 1, 16 and 64.
   * Written by `npm run -s bench -- cluster --buckets --save`.
   */
  bucketPipeline1Times: 1.41,
  bucketPipeline16Times: 1.75,
  bucketPipeline64Times: 2.24,
  /**
   * CPU time per operation when clients send requests to any of three nodes, relative to sending them to the leaders.
   * Written by `npm run -s bench -- cluster --save`.
   */
  anyNodePipeline1Times: 1.52,
  anyNodePipeline16Times: 1.83,
  anyNodePipeline64Times: 1.46,
  /**
   * CPU time per key over HTTP, relative to the Redis port. Single keys are compared with unpipelined commands, and
   * batches of 100 with pipelines of 16. Written by `npm run -s bench -- http --save`.
   */
  httpSingleTimes: 1.53,
  httpBatchTimes: 0.89,
  bucketHttpSingleTimes: 1.26,
  bucketHttpBatchTimes: 0.86,
  /**
   * CPU time per record to back up, restore or copy a multi-master bucket.
   * Written by `npm run -s bench -- bulk --multi-master --save`.
   */
  bucketBackupNodesUs: 6.74,
  bucketBackupCommandUs: 3.6,
  bucketRestoreNodesUs: 44.67,
  bucketRestoreCommandUs: 3.3,
  bucketCopyUs: 25.15,
  /**
   * The leader's CPU time for an operation on a hot key, relative to the whole cluster's for an operation on a random
   * key of the same kind of bucket. Estimated from runs on five nodes, and not written by a benchmark.
   */
  hotKeyTimes: 0.4,
}
