import { inFile } from './strong-bugs.js'

/** Deliberate bugs in automatic re-replication. The simulator must find each. */
export const recopyBugs = {
  'a returned node drops writes that only it has': inFile('partition-handoff.js')('!isElsewhere &&', 'false &&'),
  'a move leaves out owners that are a quorum': inFile('move-policy.js')('missing.length >= quorum', 'false'),
  'a returned node gets no share': inFile('recopy-policy.js')('due(returned).length > 0', 'false'),
  'a node that is out keeps its vote': inFile('voter-policy.js')(
    "state === 'up' ||",
    "state === 'up' || state === 'out' ||",
  ),
  'only the first member decides': inFile('recopy.js')(
    'nowMs - this.#dueSinceMs >= rank * proposerStaggerMs',
    'self === 1',
  ),
  'a node that comes and goes is taken back at once': inFile('recopy-policy.js')('times === 1 ?', 'true ?'),
  'time without a majority counts': inFile('recopy.js')('keepsMajority(topology.voters, dead) ?', 'true ?'),
}
