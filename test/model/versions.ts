/*
 * Can the versions of an `lww` key grow, and still identify its value? See
 * docs/internals/cluster/multi-master.md#versions.
 *
 * A version is a JSON number below 2^53, and those of release 0.4.0 lie below 2^48. A growing version must consist of an
 * order and a tag that tells concurrent writes apart. The search tries each way to divide the bits on all short
 * histories. It favours the candidates: the order also decides conflicts, and no message is lost.
 */

interface Node {
  readonly member: number
  /** The position in the replica list. */
  readonly slot: number
  readonly mintingEpoch: number
  /** The order of the node's record, and of the one that it has synced. */
  readonly order: number
  readonly syncedOrder: number
}

interface State {
  readonly nowMs: number
  /** Three replicas, and then perhaps a former one that is cut off. */
  readonly nodes: readonly Node[]
  /** `w` is 0 for a write that has no guarantee of order, because the replicas have lost it or never got it. */
  readonly writes: readonly { readonly version: number; readonly w: number }[]
}

export interface VersionScheme {
  readonly name: string
  readonly tagBits: number
  readonly tagOf: (node: Node) => number
  /** Whether the order follows the clock. Otherwise it counts the key's writes. */
  readonly usesClock: boolean
  /** Whether a node durably reserves each order before it uses it. */
  readonly syncsOrder?: boolean
  /** Whether versions are only a hash of the write, as in the product. */
  readonly isHash?: boolean
}

export type VersionProperty = 'grows' | 'identifies the value' | 'fits into 53 bits'

export interface VersionFinding {
  readonly broken: VersionProperty
  readonly history: readonly string[]
}

const n = 3
const dayMs = 86_400_000
/** The clock's range: 69 years. */
const clockMsMax = 2 ** 41
/** A coincidence counts as possible if it has at least this chance. Today's hashes collide with a chance of 2^-48. */
const chanceMin = 2 ** -16
/** The writes to a hot key in a month, at 100,000 per second. */
const manyWrites = 2 ** 38

function hashOf(...words: number[]): number {
  let [high, low] = [1, 2]
  for (const word of [...words, 0, 0]) {
    high = Math.imul(high ^ (high >>> 15) ^ word, 0x85ebca6b)
    low = Math.imul(low ^ (low >>> 13) ^ word, 0xc2b2ae35)
  }
  return (low >>> 16) * 2 ** 32 + (high >>> 0)
}

const actorHash = (bits: number): VersionScheme => ({
  name: `timestamp and ${bits}-bit hash of the actor`,
  tagBits: bits,
  tagOf: ({ member, mintingEpoch }) => Math.floor(hashOf(member, mintingEpoch) / 2 ** (48 - bits)),
  usesClock: true,
})

export const hashScheme: VersionScheme = { name: 'hash', tagBits: 0, tagOf: () => 0, usesClock: true, isHash: true }

export const growingSchemes: readonly VersionScheme[] = [
  { name: 'counter', tagBits: 0, tagOf: () => 0, usesClock: false },
  { name: 'timestamp', tagBits: 0, tagOf: () => 0, usesClock: true },
  { name: 'timestamp and position among the replicas', tagBits: 4, tagOf: ({ slot }) => slot, usesClock: true },
  { name: 'timestamp and member', tagBits: 10, tagOf: ({ member }) => member, usesClock: true },
  {
    name: 'reserved timestamp and member',
    tagBits: 10,
    tagOf: ({ member }) => member,
    usesClock: true,
    syncsOrder: true,
  },
  ...[8, 12, 15, 32, 48].map(actorHash),
]

/** `count` writes in a row by one node, each acknowledged by `w` replicas. Only the last is kept in the state. */
function write(scheme: VersionScheme, state: State, minter: number, w: number, aheadMs = 0, count = 1): State {
  const node = state.nodes[minter]!
  const quorum = Array.from({ length: w }, (_, i) => (minter < n ? (minter + i) % n : minter))
  const orders = (2 ** 53 - 2 ** 48) / 2 ** scheme.tagBits
  const byClock = scheme.usesClock ? Math.floor((orders * (state.nowMs + aheadMs)) / clockMsMax) : 0
  // A minter that learns of a later record mints again above it.
  const order = Math.max(byClock, ...quorum.map((each) => state.nodes[each]!.order)) + count
  const version = scheme.isHash
    ? hashOf(node.member, node.mintingEpoch, state.writes.length)
    : 2 ** 48 + order * 2 ** scheme.tagBits + scheme.tagOf(node)
  return {
    ...state,
    nodes: state.nodes.map((each, i) => (quorum.includes(i) ? { ...each, order, syncedOrder: each.order } : each)),
    writes: [...state.writes, { version, w: minter < n ? w : 0 }],
  }
}

/** For each scheme and actor, the next minting epoch with the same tag, or any if that is too unlikely. */
const unluckyEpochs = new Map<string, number>()

function unluckyEpoch(scheme: VersionScheme, node: Node): number {
  const name = `${scheme.name} ${node.member} ${node.mintingEpoch}`
  let mintingEpoch = unluckyEpochs.get(name) ?? node.mintingEpoch + 1
  const last = node.mintingEpoch + 1 / chanceMin
  while (mintingEpoch < last && scheme.tagOf({ ...node, mintingEpoch }) !== scheme.tagOf(node)) mintingEpoch++
  unluckyEpochs.set(name, mintingEpoch)
  return mintingEpoch
}

/** Restarts the first node. With `forgets`, it no longer knows the order of its last write. */
function restart(scheme: VersionScheme, state: State, forgets: boolean): State {
  const [node, ...others] = state.nodes as [Node, ...Node[]]
  const restarted = { ...node, mintingEpoch: unluckyEpoch(scheme, node), ...(forgets && { order: node.syncedOrder }) }
  const writes = state.writes.map((each) => ({ ...each, w: 0 }))
  return { nowMs: state.nowMs + 10_000, nodes: [restarted, ...others], writes }
}

function stepsOf(scheme: VersionScheme, state: State): [name: string, next: () => State][] {
  const { nodes, nowMs } = state
  const steps: [string, () => State][] = nodes.flatMap(({ member }, i) =>
    (i < n ? [1, 2, 3] : [1]).map((w): [string, () => State] => [
      `node ${member} writes with W=${w}`,
      () => write(scheme, state, i, w),
    ]),
  )
  const first = `node ${nodes[0]!.member}`
  const replacement = { ...nodes[0]!, member: n + 1 }
  if (nodes.length === n)
    steps.push([
      `${first} is cut off and replaced`,
      () => ({ ...state, nowMs: nowMs + dayMs, nodes: [replacement, ...nodes.slice(1), nodes[0]!] }),
    ])
  return [
    ...steps,
    [`${first} writes with a clock that is a day ahead`, () => write(scheme, state, 0, n, dayMs)],
    [
      `${first} writes for a month`,
      () => ({ ...write(scheme, state, 0, n, 0, manyWrites), nowMs: nowMs + 32 * dayMs }),
    ],
    [`${first} loses power`, () => restart(scheme, state, scheme.syncsOrder !== true)],
    [`${first} starts from an old copy of its disk`, () => restart(scheme, state, true)],
  ]
}

/** Checks the latest write. */
function brokenIn({ writes }: State): VersionProperty | undefined {
  const last = writes.at(-1)
  const earlier = writes.slice(0, -1)
  if (last === undefined) return undefined
  if (last.version >= 2 ** 53) return 'fits into 53 bits'
  if (earlier.some(({ version }) => version === last.version)) return 'identifies the value'
  return earlier.some(({ version, w }) => w + last.w > n && version > last.version) ? 'grows' : undefined
}

/** Returns a shortest history of up to four steps that breaks a property other than `ignored`. */
export function searchVersions(scheme: VersionScheme, ignored?: VersionProperty): VersionFinding | undefined {
  const nodes = [0, 1, 2].map((slot) => ({ member: slot + 1, slot, mintingEpoch: 1, order: 0, syncedOrder: 0 }))
  let level = [{ state: { nowMs: 7 * 365 * dayMs, nodes, writes: [] } as State, history: [] as string[] }]
  for (let depth = 0; depth < 4; depth++) {
    const deeper: typeof level = []
    for (const { state: before, history: past } of level)
      for (const [name, next] of stepsOf(scheme, before)) {
        const [state, history] = [next(), [...past, name]]
        const broken = brokenIn(state)
        if (broken !== undefined && broken !== ignored) return { broken, history }
        deeper.push({ state, history })
      }
    level = deeper
  }
  return undefined
}
