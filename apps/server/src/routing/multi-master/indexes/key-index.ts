import {
  type EntriesRequest,
  gates,
  keyIndexNumber,
  multiMasterKeyBytesMax,
  protocolOf,
} from '@caskade/cluster/internal'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { covers, intersection, type KeyRange, keyName, rangeUnder } from '../../../keyspace/keys.js'
import type { LocalMember } from '../../member/local-member.js'

// The built-in index of a multi-master bucket's keys: docs/internals/cluster/bucket-indexes.md#the-key-index.

type Member = Pick<LocalMember, 'node'>

/** No key is empty. */
const allKeys: KeyRange = { gte: Uint8Array.of(0), lt: undefined }

/** Whether all nodes keep key indexes, and know cursors that have an order. */
export const ordersKeys = (localMember: Member | undefined): boolean =>
  localMember?.node.topology === undefined || protocolOf(localMember.node.topology) >= gates.keyOrder.protocol

/**
 * Whether work that needs no order should find the range's keys through the key index, instead of scanning the bucket.
 * This node's build stands for those of the others.
 */
export const prefersKeyIndex = ({ node }: Member, bucket: MultiMasterBucket, range: KeyRange): boolean =>
  !covers(range, intersection(rangeUnder(bucket.bytes), allKeys)) &&
  node.indexes?.hasKeyIndex(bucket.replication.number) === true

/** No key is as long as the result, so it bounds the same keys. */
const boundText = (bound: Uint8Array): string => keyName(bound.subarray(0, multiMasterKeyBytesMax + 1))

export const keyEntriesRequest = (
  { node }: Member,
  { replication }: MultiMasterBucket,
  { gte, lt }: KeyRange,
  page: Pick<EntriesRequest, 'reverse' | 'limit' | 'partitions' | 'wallMs'>,
): EntriesRequest => ({
  about: 'index-entries',
  epoch: node.topology!.epoch,
  number: keyIndexNumber(replication.number),
  gte: boundText(gte),
  lt: lt && boundText(lt),
  ...page,
})
