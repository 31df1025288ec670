/** Figures of one node of ten on a core of its own. `npm run -s bench -- capacity --save` writes them. */
export const measured = {
  /** CPU time of the main threads of all nodes for an operation, with 70 % reads and clients at the leaders. */
  pipeline1Us: 38.4,
  pipeline16Us: 10.5,
  pipeline64Us: 8.3,
  /** Records of the measured node. */
  nodeRecords: 50000000,
  /** CPU time that ten times as many records on a node add. */
  tenfoldUs: 1.26,
  /** CPU time of a flush or a compaction for each record that it writes. */
  recordUs: 0.77,
  /** Operations a second with p99 below 10 ms at pipeline 16, while the node keeps a backlog for a dead peer. */
  below10MsPerSecond: 19858,
  /** CPU time for each record, of all nodes or of the command. `npm run -s bench -- bulk --keys 10000000 --save` writes these. */
  backupNodesUs: 6.12,
  backupCommandUs: 2.81,
  restoreNodesUs: 37.64,
  restoreCommandUs: 3.05,
  copyUs: 28.36,
  /** CPU time of an operation in a multi-master bucket, relative to a strong one: `npm run -s bench -- cluster --buckets --save`. */
  bucketPipeline1Times: 2.29,
  bucketPipeline16Times: 3.38,
  bucketPipeline64Times: 4.23,
  /** CPU time at any of three nodes, relative to that at the leaders: `npm run -s bench -- cluster --save`. */
  anyNodePipeline1Times: 1.42,
  anyNodePipeline16Times: 1.88,
  anyNodePipeline64Times: 1.46,
  /**
   * CPU time for each key over HTTP, relative to the Redis port: single keys against no pipeline, and batches of 100 against
   * pipelines of 16. `npm run -s bench -- http --save` writes these.
   */
  httpSingleTimes: 1.52,
  httpBatchTimes: 1.07,
  bucketHttpSingleTimes: 1.45,
  bucketHttpBatchTimes: 0.96,
  /** CPU time for each record, in a multi-master bucket: `npm run -s bench -- bulk --multi-master --keys 10000000 --save`. */
  bucketBackupNodesUs: 13.3,
  bucketBackupCommandUs: 6.11,
  bucketRestoreNodesUs: 128.8,
  bucketRestoreCommandUs: 6.11,
  bucketCopyUs: 44.72,
}
