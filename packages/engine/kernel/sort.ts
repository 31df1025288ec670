/*
 * Sorts a memtable's records without copying them into the kernel, using a stable radix sort of 12-byte items.
 *
 * An item is a 64-bit sort word plus a record offset. The word's upper seven bytes are key bytes. Its lowest byte is
 * the number of those that the key fills, or 8 if the key continues. Items with equal words whose keys continue form a
 * *tied group*. JavaScript loads the next seven key bytes for each tied group, and the sort repeats until no ties
 * remain.
 */
import { allocate } from './memory'

const itemBytes: i32 = 12
const moreBytes: u8 = 8
/** Maximum number of items for which insertion sort is used. */
const fewItems: i32 = 12
const digitBitsMax: i32 = 12

/** Distance in bytes from the item array to its scratch copy. */
let toSpare: usize = 0
/** Address of a stack of bucket counters, with one set per recursion level. */
let counterStack: usize = 0
/**
 * Address of an array with the start and end address of each tied group: a range of items whose keys are equal so far.
 */
let groups: usize = 0
let groupCount = 0
let otherGroups: usize = 0

/**
 * Allocates `count` sort items, and returns their address. Initially all items form one group that is still to be
 * sorted.
 */
export function beginSort(count: i32): usize {
  const items = allocate(itemBytes * count)
  toSpare = allocate(itemBytes * count) - items
  counterStack = allocate((64 / digitBitsMax + 2) * (4 << digitBitsMax))
  groups = allocate(4 * count)
  otherGroups = allocate(4 * count)
  groupCount = 0
  addGroup(items, items + itemBytes * count)
  return items
}

export function tiedGroups(): usize {
  return groups
}

/**
 * Sorts each group of items whose keys were equal so far by the next seven key bytes. Returns the number of groups that
 * still need more key bytes to be ordered.
 */
export function sortGroups(): i32 {
  const sorted = groups
  const end = sorted + 8 * groupCount
  groups = otherGroups
  otherGroups = sorted
  groupCount = 0
  for (let at = sorted; at < end; at += 8) sort(load<usize>(at), load<usize>(at, 4), counterStack)
  return groupCount
}

function addGroup(start: usize, end: usize): void {
  const at = groups + 8 * groupCount++
  store<usize>(at, start)
  store<usize>(at, end, 4)
}

function moveItem(to: usize, from: usize): void {
  store<u64>(to, load<u64>(from))
  store<u32>(to, load<u32>(from, 8), 8)
}

function sort(start: usize, end: usize, counters: usize): void {
  const count = i32(end - start) / itemBytes
  if (count <= fewItems) {
    sortFew(start, end)
    return
  }
  const first = load<u64>(start)
  let differing: u64 = 0
  for (let at = start; at < end; at += itemBytes) differing |= load<u64>(at) ^ first
  if (differing === 0) {
    if (u8(first) === moreBytes) addGroup(start, end)
    return
  }
  // The radix digit starts at the highest bit in which the words differ. Small inputs use a narrower digit, which needs
  // fewer counters.
  const bits = count >= 4096 ? digitBitsMax : count >= 256 ? 8 : 4
  const countersEnd = counters + (4 << bits)
  distribute(start, end, counters, max(64 - bits - i32(clz(differing)), 0), (1 << bits) - 1)
  for (let counter = counters, at = start; at < end; counter += 4) {
    const bucketEnd = load<usize>(counter)
    if (bucketEnd > at + itemBytes) sort(at, bucketEnd, countersEnd)
    at = bucketEnd
  }
}

/** Counting-sorts the items by one digit. Afterwards, each counter holds the end address of its bucket. */
function distribute(start: usize, end: usize, counters: usize, shift: u64, mask: i32): void {
  const countersEnd = counters + 4 * (mask + 1)
  const spare = toSpare
  for (let counter = counters; counter < countersEnd; counter += 16) v128.store(counter, i32x4.splat(0))
  for (let at = start; at < end; at += itemBytes) {
    const counter = counters + 4 * (i32(load<u64>(at) >> shift) & mask)
    store<usize>(counter, load<usize>(counter) + itemBytes)
    moveItem(at + spare, at)
  }
  for (let counter = counters, at = start; counter < countersEnd; counter += 4) {
    const bytes = load<usize>(counter)
    store<usize>(counter, at)
    at += bytes
  }
  for (let at = start + spare; at < end + spare; at += itemBytes) {
    const counter = counters + 4 * (i32(load<u64>(at) >> shift) & mask)
    const to = load<usize>(counter)
    store<usize>(counter, to + itemBytes)
    moveItem(to, at)
  }
}

function sortFew(start: usize, end: usize): void {
  for (let at = start + itemBytes; at < end; at += itemBytes) {
    const word = load<u64>(at)
    const offset = load<u32>(at, 8)
    let to = at
    for (; to > start && load<u64>(to - itemBytes) > word; to -= itemBytes) moveItem(to, to - itemBytes)
    store<u64>(to, word)
    store<u32>(to, offset, 8)
  }
  for (let first = start, at = start + itemBytes; first < end; at += itemBytes) {
    if (at < end && load<u64>(at) === load<u64>(first)) continue
    if (at > first + itemBytes && load<u8>(first) === moreBytes) addGroup(first, at)
    first = at
  }
}
