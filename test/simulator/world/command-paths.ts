import type { Asker, EncodedCommand, RunCommand, RunInPlace } from '@caskade/cluster'
import { type Command, type Now, type StrongPartitions, storeErrorCode } from '@caskade/cluster/testing'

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

/** Runs the command at once if this node leads, and passes it on otherwise. */
export function runOrForward(strong: StrongPartitions, command: Command, run: RunCommand, now: Now): void {
  const { asker, place: replySlot, partition, bytes, writes } = command
  const timeoutMs = command.deadlineMs - now.monotonicMs
  const store = strong.beginHere(partition, now)
  let held: Uint8Array | undefined
  try {
    held = store && run(store, bytes, partition)
  } catch (error) {
    if (storeErrorCode(error) === undefined) throw error
  }
  const holder: Asker = {
    client: command.client,
    answered: (_, outcome, reply) =>
      outcome === 'ok'
        ? asker.answered(replySlot, outcome, held!, strong.status(partition)!.appliedTime)
        : asker.answered(replySlot, outcome, reply, 0),
    answeredIn: (_, reply, version) => asker.answered(replySlot, 'ok', sliceOf(reply), version),
  }
  const encoded = amongOthers(bytes)
  const outcome = held === undefined ? 'submit' : strong.endHere(holder, replySlot, encoded, writes, timeoutMs)
  if (outcome === 'submit') strong.pass(holder, replySlot, partition, encoded, writes, timeoutMs, now)
  else if (outcome !== 'ran') asker.answered(replySlot, outcome, new Uint8Array(), 0)
}
