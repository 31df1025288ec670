/** Values that a transaction has found under a key, or has appended to its list. */
export interface KeyValues {
  readonly key: string
  readonly values: readonly string[]
}

/** A transaction that reads lists and appends to them. No value is appended twice. */
export interface ListTransaction {
  readonly client: number
  readonly invokedAt: number
  /** Undefined: the outcome is unknown. */
  readonly answeredAt: number | undefined
  /** The lists before its own appends. None if the outcome is unknown. */
  readonly reads: readonly KeyValues[]
  /** One value for each key. */
  readonly appends: readonly { readonly key: string; readonly value: string }[]
}

/** In the graph: a transaction, or an answer, which later transactions follow. */
interface GraphNode {
  readonly transaction: ListTransaction | undefined
  readonly next: Set<GraphNode>
}

/**
 * Checks whether transactions are strictly serializable: whether all results are those of one after another, and none
 * comes before one that was answered before it began. `lists` is what remains at the end. Leave out transactions that
 * were refused. Returns what contradicts this, or `undefined`.
 *
 * A list shows in which order its values were appended (Kingsbury and Alvaro, 2020). So it is known which transaction must
 * come before which other one, and there must be no circle.
 */
export function findAnomaly(
  transactions: readonly ListTransaction[],
  lists: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  const nodes = new Map(transactions.map((transaction) => [transaction, newNode(transaction)]))
  const writers = new Map<string, GraphNode>()
  for (const [transaction, node] of nodes)
    for (const { key, value } of transaction.appends) writers.set(`${key} ${value}`, node)

  for (const [key, list] of lists) {
    if (new Set(list).size < list.length) return `a value is twice in ${key}: ${list}`
    let before: GraphNode | undefined
    for (const value of list) {
      const writer = writers.get(`${key} ${value}`)
      if (writer === undefined) return `${value} is in ${key}, but its transaction was refused`
      before?.next.add(writer)
      before = writer
    }
  }

  for (const [transaction, node] of nodes) {
    const { appends, reads, answeredAt } = transaction
    const found = appends.filter(({ key, value }) => lists.get(key)?.includes(value))
    if (found.length < appends.length && (found.length > 0 || answeredAt !== undefined))
      return `only ${found.length} of ${appends.length} values remain of ${describe(transaction)}`
    for (const { key, values } of reads) {
      const list = lists.get(key) ?? []
      if (values.some((value, i) => list[i] !== value))
        return `${describe(transaction)} has read what is not the beginning of ${list}`
      const last = writers.get(`${key} ${values.at(-1)}`)
      const next = writers.get(`${key} ${list[values.length]}`)
      last?.next.add(node)
      if (next !== undefined && next !== node) node.next.add(next)
    }
  }
  addRealTimeEdges(nodes)
  const cycle = findCycle([...nodes.values()])
  return cycle && `each must come before the next one, and the last before the first:\n${cycle.join('\n')}`
}

const newNode = (transaction: ListTransaction | undefined): GraphNode => ({ transaction, next: new Set() })

/** Adds the answers in their order. */
function addRealTimeEdges(nodes: ReadonlyMap<ListTransaction, GraphNode>): void {
  const answered = [...nodes.keys()].filter(({ answeredAt }) => answeredAt !== undefined)
  answered.sort((a, b) => a.answeredAt! - b.answeredAt!)
  const begun = [...nodes.keys()].sort((a, b) => a.invokedAt - b.invokedAt)
  let last: GraphNode | undefined
  let i = 0
  for (const transaction of begun) {
    for (; i < answered.length && answered[i]!.answeredAt! < transaction.invokedAt; i++) {
      const answer = newNode(undefined)
      last?.next.add(answer)
      nodes.get(answered[i]!)!.next.add(answer)
      last = answer
    }
    last?.next.add(nodes.get(transaction)!)
  }
}

function findCycle(nodes: readonly GraphNode[]): string[] | undefined {
  const done = new Set<GraphNode>()
  for (const first of nodes) {
    const path: { readonly node: GraphNode; readonly rest: Iterator<GraphNode> }[] = []
    const onPath = new Set<GraphNode>()
    const enter = (node: GraphNode) => {
      onPath.add(node)
      path.push({ node, rest: node.next.values() })
    }
    if (!done.has(first)) enter(first)
    while (path.length > 0) {
      const { node, rest } = path.at(-1)!
      const next = rest.next()
      if (next.done) {
        done.add(node)
        onPath.delete(node)
        path.pop()
      } else if (onPath.has(next.value)) {
        const cycle = path.slice(path.findIndex((each) => each.node === next.value))
        return cycle.flatMap(({ node: { transaction } }) => (transaction ? [describe(transaction)] : []))
      } else if (!done.has(next.value)) enter(next.value)
    }
  }
  return undefined
}

function describe({ client, invokedAt, answeredAt, reads, appends }: ListTransaction): string {
  const read = reads.map(({ key, values }) => `${key}=[${values}]`)
  const appended = appends.map(({ key, value }) => `${key}+${value}`)
  return `${invokedAt} to ${answeredAt}: client ${client}: ${[...read, ...appended].join(' ')}`
}
