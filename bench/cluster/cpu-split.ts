import type { Profiler } from 'node:inspector'

/** By the file of a function. What it calls of Node is counted with it. */
const parts: readonly [part: string, url: RegExp][] = [
  ['clients', /\/apps\/server\//],
  ['peers', /\/packages\/cluster\/dist\/runtime\/(frame-stream|handshake|peer-)/],
  ['cluster', /\/packages\/cluster\//],
  ['engine', /\/packages\/(engine|mmap)\//],
]
/** It serves both clients and peers, so it counts like Node. */
const socketCode = /\/socket-io\.js$/

/** What threads used their processor time for: the share of each part. Pauses do not count. */
export function cpuSplit(profiles: readonly Profiler.Profile[]): Record<string, number> {
  const counts: Record<string, number> = {}
  let total = 0
  for (const { nodes, samples = [] } of profiles) {
    const byId = new Map(nodes.map((node) => [node.id, node]))
    const partOf = new Map<number, string>()
    const visit = (id: number, caller: string) => {
      const { callFrame, children = [] } = byId.get(id)!
      const { functionName, url } = callFrame
      const found = (socketCode.test(url) ? undefined : parts.find(([, pattern]) => pattern.test(url))?.[0]) ?? caller
      const part = functionName === '(garbage collector)' ? 'garbage' : found
      if (functionName !== '(idle)') partOf.set(id, part)
      for (const child of children) visit(child, part)
    }
    visit(nodes[0]!.id, 'other')
    for (const id of samples) {
      const part = partOf.get(id)
      if (part === undefined) continue
      counts[part] = (counts[part] ?? 0) + 1
      total++
    }
  }
  return Object.fromEntries(Object.entries(counts).map(([part, count]) => [part, count / total]))
}
