import type { Asker, RunCommand } from '@caskade/cluster'
import type { EncodedCommand, RunInPlace } from '@caskade/cluster/internal'
import { type Command, type DirectPut, type Now, type StrongPartitions, storeErrorCode } from '@caskade/cluster/testing'

/* The Redis port of a server brings its commands to their leaders without new objects. Simulated nodes use these ways too. */

const sliceOf = ({ bytes, start, end }: EncodedCommand): Uint8Array => bytes.subarray(start, end)

function amongOthers(bytes: Uint8Array): EncodedCommand {
  const all = Buffer.concat([Buffer.from('<'), bytes, Buffer.from('>')])
  return { bytes: all, start: 1, end: all.length - 1 }
}

/** The next command spoils the reply, so whoever needs it longer must have copied it. */
export function inPlace(run: RunCommand): RunInPlace {
  let last: EncodedCommand | undefined
  return (store, command, partition) => {
    last?.bytes.fill(0)
    last = amongOthers(run(store, sliceOf(command), partition))
    return last
  }
}

/** How a node runs a command where it arrives. */
export interface Here {
  readonly key: Uint8Array
  readonly run: RunCommand
  /** Set for a command that only puts a value. */
  readonly put?: DirectPut & { readonly reply: Uint8Array }
}

/** Returns an asker that replies with `held` once the command, which has run at this node, is committed. */
function holderOf(strong: StrongPartitions, command: Command, held: Uint8Array | undefined): Asker {
  const { asker, place: replySlot, partition } = command
  return {
    client: command.client,
    answered: (_, outcome, reply) =>
      outcome === 'ok'
        ? asker.answered(replySlot, outcome, held!, strong.status(partition)!.appliedTime)
        : asker.answered(replySlot, outcome, reply, 0),
    answeredIn: (_, reply, version) => asker.answered(replySlot, 'ok', sliceOf(reply), version),
  }
}

/** Returns false if the put must run as a command. Spoils its bytes, as the next read of a socket would. */
function putDirectly(strong: StrongPartitions, command: Command, put: NonNullable<Here['put']>, now: Now): boolean {
  const { asker, place: replySlot, partition, deadlineMs } = command
  const holder = holderOf(strong, command, put.reply)
  const bytes = put.bytes.slice()
  const outcome = strong.putHere(holder, replySlot, partition, { ...put, bytes }, deadlineMs - now.monotonicMs, now)
  bytes.fill(0)
  if (outcome !== 'submit' && outcome !== 'ran') asker.answered(replySlot, outcome, new Uint8Array(), 0)
  return outcome !== 'submit'
}

/** Runs the command at once if this node leads, and passes it on otherwise. */
export function runOrForward(strong: StrongPartitions, command: Command, { run, put }: Here, now: Now): void {
  if (put !== undefined && putDirectly(strong, command, put, now)) return
  const { asker, place: replySlot, partition, bytes, writes } = command
  const timeoutMs = command.deadlineMs - now.monotonicMs
  const store = strong.beginHere(partition, now)
  let held: Uint8Array | undefined
  try {
    held = store && run(store, bytes, partition)
  } catch (error) {
    if (storeErrorCode(error) === undefined) throw error
  }
  const holder = holderOf(strong, command, held)
  const encoded = amongOthers(bytes)
  const outcome = held === undefined ? 'submit' : strong.endHere(holder, replySlot, encoded, writes, timeoutMs)
  if (outcome === 'submit') strong.pass(holder, replySlot, partition, encoded, writes, timeoutMs, now)
  else if (outcome !== 'ran') asker.answered(replySlot, outcome, new Uint8Array(), 0)
}
