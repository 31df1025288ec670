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
  pipeline1Us: 22.9,
  pipeline16Us: 7,
  pipeline64Us: 5.6,
  /** Number of records that the benchmarked node held. */
  nodeRecords: 50000000,
  /** Additional CPU time per operation when a node holds ten times as many records. */
  tenfoldUs: 0.77,
  /** CPU time per record written by a flush or compaction. */
  recordUs: 0.68,
  /**
   * The share of its core that a node can use with p99 below 10 ms while a peer is dead: for pipelines of 16 and for
   * single HTTP requests, in a strong and in a multi-master bucket.
   * Written by `npm run -s bench -- capacity --loads --save`.
   */
  pipelineShare: 0.44,
  singleShare: 0.42,
  bucketPipelineShare: 0.15,
  bucketSingleShare: 0.25,
  /**
   * CPU time per record of a backup, a restore and a partition copy, either summed over all nodes or in the CLI process
   * (`…CommandUs`).
   * Written by `npm run -s bench -- bulk --save`.
   */
  backupNodesUs: 5.84,
  backupCommandUs: 3.45,
  restoreNodesUs: 25.46,
  restoreCommandUs: 3.72,
  copyUs: 26.67,
  /**
   * CPU time per operation in a multi-master bucket, relative to a strong (leader-ordered) bucket, at pipeline depths
   * 1, 16 and 64.
   * Written by `npm run -s bench -- cluster --buckets --save`.
   */
  bucketPipeline1Times: 1.44,
  bucketPipeline16Times: 1.54,
  bucketPipeline64Times: 1.74,
  /**
   * CPU time per operation when clients send requests to any of three nodes, relative to sending them to the leaders.
   * Written by `npm run -s bench -- cluster --save`.
   */
  anyNodePipeline1Times: 1.49,
  anyNodePipeline16Times: 2.07,
  anyNodePipeline64Times: 1.97,
  /**
   * CPU time per key over HTTP, relative to the Redis port. Single keys are compared with unpipelined commands, and
   * batches of 100 with pipelines of 16. Written by `npm run -s bench -- http --save`, and for single keys by
   * `capacity --loads --save`.
   */
  httpSingleTimes: 1.23,
  httpBatchTimes: 0.9,
  bucketHttpSingleTimes: 1.09,
  bucketHttpBatchTimes: 0.89,
  /**
   * CPU time per record to back up, restore or copy a multi-master bucket.
   * Written by `npm run -s bench -- bulk --multi-master --save`.
   */
  bucketBackupNodesUs: 6.17,
  bucketBackupCommandUs: 3.64,
  bucketRestoreNodesUs: 39.08,
  bucketRestoreCommandUs: 4.26,
  bucketCopyUs: 24.65,
  /**
   * CPU time and KiB read from disk per operation of a store whose memory is a half or a quarter of its data, with
   * uniform and with Zipfian keys.
   * Written by `npm run -s bench -- memory --save`.
   */
  halfUniformUs: 196,
  halfUniformKib: 5.72,
  halfZipfUs: 105,
  halfZipfKib: 3.8,
  quarterUniformUs: 196,
  quarterUniformKib: 6.19,
  quarterZipfUs: 105,
  quarterZipfKib: 3.19,
  /**
   * The leader's CPU time for an operation on a hot key, relative to the whole cluster's for an operation on a random
   * key of the same kind of bucket. Estimated from runs on five nodes, and not written by a benchmark.
   */
  hotKeyTimes: 0.4,
}
