/** Processor time. `--save` of bench:scale with ten nodes, and of bench:steady, writes these numbers. */
export const measured = {
  /** Of the main threads of all nodes for an operation, with 70 % reads and clients at the leaders. */
  pipeline1Us: 40,
  pipeline16Us: 12.7,
  pipeline64Us: 9,
  /** What each of those nodes had. */
  nodeRecords: 1000000,
  /** What ten times as many records on a node add to that. */
  tenfoldUs: 0,
  /** Of a flush or a compaction for each record that it writes. */
  recordUs: 3.2,
}
