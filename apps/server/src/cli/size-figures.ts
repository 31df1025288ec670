/** Processor time. `--save` of bench:scale with ten nodes, and of bench:steady, writes these numbers. */
export const measured = {
  /** Of the main threads of all nodes for an operation, with 70 % reads and clients at the leaders. */
  pipeline1Us: 255.6,
  pipeline16Us: 52.5,
  pipeline64Us: 32.5,
  /** What each of those nodes had. */
  nodeRecords: 300000,
  /** What ten times as many records on a node add to that. */
  tenfoldUs: 6.99,
  /** Of a flush or a compaction for each record that it writes. */
  recordUs: 1.82,
}
