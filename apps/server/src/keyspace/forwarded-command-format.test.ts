import { CaskadeError } from '@caskade/engine'
import { expect, test } from 'vitest'
import { CommandArguments } from './command-arguments.js'
import { decodeEvictionStep, encodeEvictionStep } from './eviction-step.js'
import {
  decodeEntries,
  decodeMemberPage,
  decodeMemberPageRead,
  decodeOperations,
  decodeOutcome,
  decodeReads,
  decodeReplies,
  decodeTransaction,
  decodeVersions,
  encodeEntries,
  encodeFailure,
  encodeMemberPage,
  encodeMemberPageRead,
  encodeOperations,
  encodeOutcome,
  encodeReads,
  encodeRedisCommand,
  encodeReplies,
  encodeStoredVersionsRequest,
  encodeTransaction,
  encodeVersions,
  fingerprintOf,
} from './forwarded-command-format.js'

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const args = new CommandArguments()
args.bytes = Buffer.from('GETab')
args.add(0, 3)
args.add(3, 4)
args.add(4, 5)

test('the versions of watched keys, as the page of the format describes them', () => {
  expect(hex(encodeStoredVersionsRequest([args.view(1), args.view(2)]))).toBe(
    '0000' + '02000000' + '01000000' + '01000000' + '6162',
  )
  const reply = encodeVersions([0, 300])
  expect(hex(reply)).toBe('00' + '00' + 'ac02')
  expect(decodeVersions(reply)).toEqual([0, 300])
})

test('a step of eviction, as the page of the format describes it', () => {
  const settings = { maxmemory: 300, policy: 'allkeys-lru' } as const
  const step = encodeEvictionStep({ settings, victims: [{ key: args.view(1), time: 2 ** 49 }] })
  expect(hex(step)).toBe('15' + 'ac02' + '0b00616c6c6b6579732d6c7275' + '8080808080808001' + '010061')
  expect(decodeEvictionStep(step)).toEqual({ settings, victims: [{ key: Uint8Array.of(0x61), time: 2 ** 49 }] })
})

test('a step of eviction for a bucket has its prefix after the policy', () => {
  const stepOf = (prefix: string) => ({
    settings: { maxmemory: 3, policy: 'allkeys-lru', prefix } as const,
    victims: [],
  })
  expect(hex(encodeEvictionStep(stepOf('a')))).toBe('15' + '03' + '0d00616c6c6b6579732d6c72752061')
  for (const step of ['', 'a b\né'].map(stepOf)) expect(decodeEvictionStep(encodeEvictionStep(step))).toEqual(step)
})

test('a transaction, as the page of the format describes it', () => {
  const get = encodeRedisCommand(3, 5, args, [0, 1])
  expect(hex(get)).toBe('0305' + '02000000' + '03000000' + '01000000' + '47455461')
  const command = encodeTransaction(new Map([['b', 300]]), [get])
  expect(hex(command)).toBe(`01${'01'}${'ac02'}${'010062'}${'12000000'}${hex(get)}`)
  const { watched, commands } = decodeTransaction(command)
  expect(watched.map(({ key, version }) => [hex(key), version])).toEqual([['62', 300]])
  expect(commands.map(hex)).toEqual([hex(get)])
})

test('the replies to a transaction, as the page of the format describes them', () => {
  const reply = encodeReplies([Buffer.from(':1\r\n'), Buffer.from('_\r\n')])
  expect(hex(reply)).toBe('00' + '01' + '04000000' + '3a310d0a' + '03000000' + '5f0d0a')
  expect(decodeReplies(reply)?.map(hex)).toEqual(['3a310d0a', '5f0d0a'])
  expect(decodeReplies(encodeReplies([]))).toEqual([])
  expect(hex(encodeReplies(undefined))).toBe('0000')
  expect(decodeReplies(encodeReplies(undefined))).toBeUndefined()
  const failure = new CaskadeError('CASKADE_CORRUPTION', 'damaged')
  expect(() => decodeReplies(encodeFailure(failure))).toThrow(failure)
})

test('the read of a page of members, as the page of the format describes it', () => {
  const cursor = { tag: 11, isReverse: true, anchor: Buffer.from('m'), skip: 2 }
  const read = { key: Buffer.from('a'), cursor, limit: 50 }
  const cursorText = Buffer.from('010b01' + '02000000' + '0100' + '6d', 'hex').toString('base64url')
  expect(hex(encodeMemberPageRead(read))).toBe(`18${'3200'}${'0e00'}${hex(Buffer.from(cursorText))}61`)
  expect(decodeMemberPageRead(encodeMemberPageRead(read))).toEqual(read)
  expect(hex(encodeMemberPage(undefined))).toBe('00' + '6e756c6c')
  const failure = new CaskadeError('CASKADE_CORRUPTION', 'damaged')
  expect(() => decodeMemberPage(encodeFailure(failure))).toThrow(failure)
})

test('commands and replies stay unchanged when later ones are encoded', () => {
  const key = Buffer.from('k')
  const encoded = [0, 100, 5000, 2 << 20, 1].map((length, i) => {
    const value = Buffer.alloc(length, i)
    const entry = { key, value, tag: 1, sequence: 0, expiresAt: 0, writtenAt: 0, version: 1 }
    const command = encodeOperations([{ ...entry, type: 'put', ttlMs: 0, conditions: [] }], i % 2 === 0)
    const outcome = encodeOutcome({ failed: [], version: 1, records: [entry] }, fingerprintOf(command))
    return {
      value,
      command,
      outcome,
      entries: encodeEntries((add) => add(key, entry)),
      reads: encodeReads([key], length),
    }
  })
  for (const { value, command, outcome, entries, reads } of encoded) {
    const copies = [decodeOperations(command)[0], decodeOutcome(outcome, command).records[0], decodeEntries(entries)[0]]
    expect(copies.map((copy) => value.equals(copy!.value))).toEqual([true, true, true])
    expect(decodeReads(reads).bytesMax).toBe(value.length)
  }
})
