/** Formats node numbers as `node 3` or `nodes 1, 2 and 3`. */
export function nodeNames(nodes: readonly number[]): string {
  const last = nodes.at(-1)
  return nodes.length < 2 ? `node ${last}` : `nodes ${nodes.slice(0, -1).join(', ')} and ${last}`
}
