import { inFile, type StrongBug } from './strong-bugs.js'

const sharedReads = inFile('shared-reads.js')

/** Deliberate bugs that each break a rule of docs/internals/cluster/strong.md#shared-reads. */
export const sharedReadBugs: Record<string, StrongBug> = {
  'a read shares one that has already left': sharedReads('id <= command.sentAfterId', 'true'),
  'a shared read overtakes an earlier write of its client': sharedReads(
    '!this.#hasOnly(command, client === forwarded.client ? 2 : 1)',
    'false',
  ),
  'a write overtakes an earlier shared read of its client': sharedReads(
    'joined.size > 0 && command.client !== 0',
    'false',
  ),
}
