import { countOf, countText, durationText } from '../../number-text.js'
import type { Transfer } from './update.js'

type ByPartition = readonly (readonly number[])[]
/** Replication progress of each node that has responded. `NodeSample` describes the fields. */
type Positions = ReadonlyMap<number, { applied: readonly number[]; copied?: Record<number, number> | undefined }>

/**
 * A replica counts as behind only if it has not reached the log position that its leader had this many samples ago (one
 * sample per `next` call). This slack is needed because nodes are not sampled simultaneously.
 */
const graceCalls = 2

/**
 * Finds the nodes that are missing partitions or writes, and estimates from their progress when they will have caught
 * up.
 */
export class TransferTracker {
  #earlier: Positions[] = []
  #starts = new Map<string, { at: number; done: number }>()

  /**
   * Returns the unfinished transfers. `replicas` has each partition's current replicas, leader first, and `target` has
   * the desired ones.
   */
  next(replicas: ByPartition, target: ByPartition, positions: Positions, at: number): Transfer[] {
    const earlier = this.#earlier.push(new Map(positions)) > graceCalls ? this.#earlier.shift() : undefined
    const transfers: Transfer[] = []
    for (const [node, { applied }] of positions) {
      const move: Transfer = { node, type: 'move', done: 0, total: 0 }
      const catchUp: Transfer = { node, type: 'catch-up', done: 0, total: 0 }
      for (let partition = 0; partition < replicas.length; partition++) {
        if (!target[partition]!.includes(node)) continue
        move.total++
        if (!replicas[partition]!.includes(node)) continue
        move.done++
        catchUp.total++
        const needed = earlier?.get(replicas[partition]![0]!)?.applied[partition] ?? 0
        if (applied[partition]! >= Math.max(needed, 0)) catchUp.done++
      }
      move.done += Math.floor([...positions.values()].reduce((sum, { copied }) => sum + (copied?.[node] ?? 0), 0))
      const unfinished = [move, catchUp].find(({ done, total }) => done < total)
      if (unfinished !== undefined) transfers.push(unfinished)
    }
    const starts = this.#starts
    this.#starts = new Map()
    for (const transfer of transfers) {
      const { node, type, done, total } = transfer
      const name = `${type} ${node}`
      const start = starts.get(name) ?? { at, done }
      this.#starts.set(name, start)
      // Estimate the remaining time only after 2 % of progress, because the first few partitions say little about the
      // speed.
      if (done - start.done > total / 50) transfer.leftMs = ((total - done) * (at - start.at)) / (done - start.done)
    }
    return transfers
  }
}

export const transferText = ({ node, type }: Transfer): string =>
  `Node ${node} is ${type === 'move' ? 'getting its share of the partitions' : 'catching up on writes that it has missed'}`

export const progressText = ({ done, total, leftMs }: Transfer): string =>
  `${countText(done)} of ${countOf(total, 'partition')}${leftMs === undefined ? '' : `, about ${durationText(Math.max(leftMs, 1000))} left`}`
