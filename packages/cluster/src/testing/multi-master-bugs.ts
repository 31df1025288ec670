import { inFile } from './strong-bugs.js'

const local = inFile('local-replica.js')
const removalPolicy = inFile('removal-policy.js')
const minter = inFile('minter.js')
const packedReads = inFile('packed-reads.js')

/** Deliberate bugs in multi-master buckets and the consensus register. The simulator must find each. */
export const multiMasterBugs = {
  'ack-before-write': local('this.#unsynced.lsnOf(partition, leaf)', '0'),
  'hint-counts-strictly': minter('write.sloppy ? [', 'true ? ['),
  'epoch-unchecked': inFile('replica.js')('if (replicaEpoch > ownEpoch)', 'return replyStatus.ok; if (false)'),
  'quorum-in-new-set-only': inFile('route.js')('[mask(current), mask(next)]', '[mask(next)]'),
  'wall-clock-stamps': inFile('hybrid-clock.js')(
    'if (!isAccepted)',
    'this.stampMs = wallMs; this.stampLogical = 0; if (false)',
  ),
  'read-repair-without-write-back': inFile('get-coordinator.js')(
    'this.#readRepair(request, stale, now);',
    'request.holders = route.membersMask;',
  ),
  'sibling-dropped-on-merge': local('mergeRecords(a, b, bucket.resolution', 'mergeRecords(a, b, lww'),
  'epoch-not-bumped': inFile('minting-epoch.js')('actorOf(this.#member, epoch)', 'actorOf(this.#member, 1)'),
  'late-reply-counted': inFile('request-table.js')(
    'this.#lastId = (this.#lastId + 1) & idMask;',
    'for (this.#lastId = 0; this.pending.get(this.#lastId); ) this.#lastId++;',
  ),
  'retry-minted-twice': local('context, write,', 'context, { ...write, requestHigh: 0, requestLow: 0 },'),
  'tombstone-collected-by-age': inFile('repair-rounds.js')(
    'const intervalMs =',
    `for (const partition of claim.keys()) {
      this.#deps.local.watermarks.repairedMs[partition] = now.wallMs - config.tombstoneGraceMs;
      this.#round.onRepaired(partition);
    }
    const intervalMs =`,
  ),
  'hint-forgotten-when-sent': inFile('hint-replay.js')(
    'this.#sent.add(sent);',
    'this.#sent.add(sent); this.#hints.remove(hint);',
  ),
  'replica-overwrites': local('this.merge(before, record, bucket)', 'record'),
  'acceptor-answers-early': inFile('message-type.js')('durableTypes.has(type)', 'false'),
  'ballot-reused': inFile('proposer.js')('this.#self = self;', 'this.#self = { member: 0, boot: 0 };'),
  'chosen-by-new-voters-only': inFile('proposer.js')('[base.voters, value.voters]', '[value.voters]'),
  'life-not-new': inFile('coordinated-node.js')('member?.life ?? this.#randomId()', "'0'.repeat(16)"),
  'bucket-altered-at-once': inFile('bucket-settings.js')(
    'return restartMoves({ ...topology, buckets })',
    'return { ...topology, buckets: bucketsWith({ n, r, w }) }',
  ),
  'repair-never-removes': removalPolicy('if (confirmations === 0)', 'if (true)'),
  'absence-confirmed-without-repair': removalPolicy('value.stampMs <= response.repairedMs &&', ''),
  'unconfirmed-value-served': inFile('deleted-value-remover.js')('job.hides ?', 'false ?'),
  'refetch-waits-for-dead-owner': inFile('refetch.js')(
    'const dead = this.#awaitedReplica(partition, liveSources, new Set())',
    'const dead = this.#viableSourcesOf(partition).find(({ member }) => !this.#isAlive(member))?.member',
  ),
  'fences-of-peers-ignored': inFile('fence-clock.js')(
    'if (fenceMs > stampMsMax / 2)',
    'if (fenceMs > this.#clock.ms + 60_000 && monotonicMs)',
  ),
  'epoch-continued': inFile('minting-epoch.js')(
    'seconds > highest &&',
    'highest > 0 ? highest + 1 : seconds > highest &&',
  ),
  'old-copy-unnoticed': inFile('generation-exchange.js')('message.seen.generation > peer.generation', 'false'),
  'read-keeps-purged-value': inFile('get-coordinator.js')('if (request.isDisputed)', 'if (false)'),
  'block-answered-before-sync': inFile('messenger.js')('blockReplyBytes(reply), lsn)', 'blockReplyBytes(reply), 0)'),
  'differing-replica-counted': packedReads('const first = records[i];', 'const first = unseen;'),
  'unsynced-local-record-counted': packedReads('else if (lsn <= store.durableTicket)', 'else if (true)'),
  'siblings-not-replaced-again': minter(
    'request.laterRecord !== undefined &&',
    '!request.write.replacesAll && request.laterRecord &&',
  ),
  'differing-leaf-trusted': inFile('packed-replica.js')(
    'leaves.hashes[at] === sent[4 * i] && leaves.hashes[at + 1] === sent[4 * i + 1]',
    'true',
  ),
  'root-not-computed-again': inFile('hash-tree.js')('isChanged[this.#partition] === 1', 'this.#root[0] === 0'),
  'run-counts-unsynced-write': inFile('packed-writes.js')('run.lsn <= store.durableTicket', 'true'),
  'run-ignores-exceptions': inFile('packed-writes.js')('if (exception === undefined)', 'if (true)'),
  'failed-batch-changes-leaves': inFile('blind-writes.js')('if (status !== replyStatus.ok)', 'if (false)'),
  'blind-batch-answered-before-sync': inFile('packed-replica.js')('answer.lsn = this.#deps.store.ticket', 'void 0'),
  'whole-partition-scanned': inFile('pull-source.js')('level === 0 ? undefined : index', 'undefined'),
}
