import { CommandArguments } from '../../../keyspace/command-arguments.js'
import {
  decodeIndexWorkDone,
  decodeVersions,
  encodeDeletions,
  encodeIndexWork,
  encodeRedisCommand,
  type ForwardedIndexWork,
} from '../../../keyspace/forwarded-command-format.js'
import type { RequestError } from '../../../keyspace/request-error.js'
import type { Partitions } from '../../strong/partitions.js'
import { encodeLeased } from './range-job-format.js'

/*
 * The write commands that scatter-gather jobs (`RangeJobs`) send, each for the keys of one partition.
 */

/** The first byte of a RESP integer reply. */
const integerPrefix = 0x3a

/** Runs a `deletions` or `postponement` command under a lease. */
export async function writeLeased(
  partitions: Pick<Partitions, 'execute'>,
  partition: number,
  command: Uint8Array,
  leaseId: string,
): Promise<void> {
  decodeVersions((await partitions.execute(partition, encodeLeased(leaseId, command), true)).reply)
}

/**
 * Deletes collections with DEL, which removes the B-tree pages of small collections much faster than the background
 * garbage collector would. Falls back to plain deletions if DEL returns an error or is too large.
 */
export async function deleteCollections(
  partitions: Pick<Partitions, 'execute'>,
  partition: number,
  keys: readonly Uint8Array[],
  leaseId: string,
): Promise<void> {
  const argv = [Buffer.from('DEL'), ...keys]
  const args = new CommandArguments()
  args.bytes = Buffer.concat(argv)
  for (let i = 0, at = 0; i < argv.length; at += argv[i++]!.length) args.add(at, at + argv[i]!.length)
  const command = encodeRedisCommand(2, 0, args)
  try {
    const { reply } = await partitions.execute(partition, encodeLeased(leaseId, command), true)
    if (reply[0] === integerPrefix) return
  } catch (error) {
    if ((error as RequestError).code !== 'CASKADE_TOO_LARGE') throw error
  }
  await writeLeased(partitions, partition, encodeDeletions(keys), leaseId)
}

/**
 * Adds, removes or checks index entries at a partition's leader, in as many commands as the keys need. For a check,
 * resolves to the keys whose entries are missing or surplus.
 */
export async function workOnIndexIn(
  partitions: Pick<Partitions, 'execute'>,
  partition: number,
  work: ForwardedIndexWork,
): Promise<Uint8Array[]> {
  const writes = work.action === 'add' || work.action === 'remove'
  const found: Uint8Array[] = []
  for (let { keys } = work; keys.length > 0;) {
    const done = decodeIndexWorkDone(
      (await partitions.execute(partition, encodeIndexWork({ ...work, keys }), writes)).reply,
    )
    found.push(...done.found)
    keys = keys.slice(done.count)
  }
  return found
}
