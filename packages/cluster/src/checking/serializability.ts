/** The list that a transaction read from one key. */
export interface KeyValues {
  readonly key: string
  readonly values: readonly string[]
}

/** A transaction that reads lists and appends to them. No value is appended twice. */
export interface ListTransaction {
  readonly client: number
  readonly invokedAt: number
  /** Time of the response, or `undefined` if the outcome is unknown. */
  readonly answeredAt: number | undefined
  /** The lists as read before the transaction's own appends. Empty if the outcome is unknown. */
  readonly reads: readonly KeyValues[]
  /** The appended values, one per key. */
  readonly appends: readonly { readonly key: string; readonly value: string }[]
}

/**
 * A node of the dependency graph: a transaction, or else a response time, which precedes all transactions invoked
 * later.
 */
interface GraphNode {
  readonly transaction: ListTransaction | undefined
  readonly next: Set<GraphNode>
}

/**
 * Checks that transactions are strictly serializable: some serial order explains all results, and respects real time.
 * `lists` is the final state. The caller must omit rejected transactions. Returns a description of an anomaly, or
 * `undefined`.
 *
 * As in Elle (Kingsbury and Alvaro, 2020), each list reveals the order of its appends. This yields a dependency graph
 * of the transactions, which must have no cycle.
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
    if (new Set(list).size < list.length) return `a value appears twice in ${key}: ${list}`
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
        return `${describe(transaction)} read a list that is not a prefix of ${list}`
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

/**
 * Adds graph edges that order each transaction after all transactions that completed before it began. The edges run
 * through a chain of extra nodes, one per response.
 */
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
