import { rounds, SeededRandom } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { execute, type KeyCommand, type KeyValue } from './key-command.js'
import { isAnswered, type KeyOperation } from './key-operation.js'
import { checkLinearizability, describeConflict } from './linearizability.js'

const kinds = ['get', 'set', 'setIfAbsent', 'compareAndSet', 'delete', 'increment', 'append'] as const

interface LoadOptions {
  readonly operations: number
  readonly keys: number
  readonly clients: number
  readonly unanswered: number
  readonly kinds: readonly KeyCommand['kind'][]
  readonly newValue: () => string
}

function commandOf(kind: KeyCommand['kind'], random: SeededRandom, newValue: () => string): KeyCommand {
  if (kind === 'get' || kind === 'delete') return { kind }
  if (kind === 'increment') return { kind, by: random.between(1, 3) }
  return kind === 'compareAndSet' ? { kind, from: newValue(), to: newValue() } : { kind, value: newValue() }
}

/** Generates a random linearizable history: each operation takes effect between its invocation and its response. */
function observe(random: SeededRandom, options: LoadOptions): KeyOperation[] {
  const freeAt = new Array<number>(options.clients).fill(0)
  const planned = Array.from({ length: options.operations }, () => {
    const client = freeAt.indexOf(Math.min(...freeAt))
    const invokedAt = freeAt[client]! + random.below(10)
    const isLost = random.chance(options.unanswered)
    const effectAt = invokedAt + random.next() * (isLost ? 100 : 10)
    const answeredAt = Math.ceil(effectAt) + random.below(10)
    freeAt[client] = answeredAt + 1
    const command = commandOf(random.pick(options.kinds), random, options.newValue)
    return { client, key: `k${random.below(options.keys)}`, command, invokedAt, effectAt, answeredAt, isLost }
  })
  const values = new Map<string, KeyValue>()
  return planned
    .sort((a, b) => a.effectAt - b.effectAt)
    .map(({ client, key, command, invokedAt, answeredAt, isLost }) => {
      const seen = { client, key, command, invokedAt }
      if (isLost && random.chance(0.5)) return seen
      const { next, result } = execute(values.get(key) ?? null, command)
      values.set(key, next)
      return isLost ? seen : { ...seen, answeredAt, result }
    })
}

/** Brute-force reference: tries every order of the operations on one key. */
function hasOrder(operations: readonly KeyOperation[], value: KeyValue = null): boolean {
  const answered = operations.filter(isAnswered)
  if (answered.length === 0) return true
  const firstAnswer = Math.min(...answered.map(({ answeredAt }) => answeredAt))
  return operations.some((operation) => {
    if (operation.invokedAt > firstAnswer) return false
    const { next, result } = execute(value, operation.command)
    if (isAnswered(operation) && operation.result !== result) return false
    return hasOrder(
      operations.filter((other) => other !== operation),
      next,
    )
  })
}

/** Corrupts a history by giving one operation the result of another operation of the same kind. */
function falsify(random: SeededRandom, operations: readonly KeyOperation[]): KeyOperation[] {
  const answered = operations.filter(isAnswered)
  if (answered.length === 0) return [...operations]
  const victim = random.pick(answered)
  const { result } = random.pick(answered.filter(({ command }) => command.kind === victim.command.kind))
  return operations.map((operation) => (operation === victim ? { ...victim, result } : operation))
}

describe('the verdict on a few random operations is that of trying every order', () => {
  test.each([
    ['all commands', kinds],
    ['reads and writes', ['get', 'set', 'delete']],
    ['conditions', ['get', 'set', 'compareAndSet', 'setIfAbsent']],
    ['increments', ['get', 'increment']],
    ['appends', ['get', 'append']],
  ] as const)('%s', (_, some) => {
    const found = { ok: 0, violation: 0, undecided: 0 }
    for (let seed = 1; seed <= rounds(5000, 1000); seed++) {
      const random = new SeededRandom(seed)
      const newValue = () => String(random.below(3))
      const correct = observe(random, {
        operations: 3 + random.below(5),
        keys: 1,
        clients: 1 + random.below(4),
        unanswered: random.below(3) * 0.2,
        kinds: some,
        newValue,
      })
      expect(checkLinearizability(correct).verdict, `seed ${seed}`).toBe('ok')
      const operations = falsify(random, correct)
      const { verdict, conflict } = checkLinearizability(operations)
      expect(verdict, `seed ${seed}`).toBe(hasOrder(operations) ? 'ok' : 'violation')
      found[verdict]++
      if (verdict === 'ok') continue
      const others = operations.filter((operation) => !conflict.includes(operation))
      const forgotten = others.map(({ client, key, command, invokedAt }) => ({ client, key, command, invokedAt }))
      expect(hasOrder([...conflict, ...forgotten]), `conflict of seed ${seed}`).toBe(false)
    }
    expect(Math.min(found.ok, found.violation)).toBeGreaterThan(30)
  })
})

describe('10,000 operations', () => {
  const long = (unanswered: number, some: readonly KeyCommand['kind'][]) => {
    let written = 0
    const options = { operations: 10_000, keys: 100, clients: 10, unanswered, kinds: some }
    return observe(new SeededRandom(1), { ...options, newValue: () => `v${written++};` })
  }

  test.each([
    ['all answered', 0, kinds],
    ['unanswered writes', 0.05, ['get', 'set', 'setIfAbsent', 'delete']],
    ['unanswered increments', 0.05, ['get', 'increment']],
    ['unanswered appends', 0.05, ['get', 'append']],
  ] as const)('%s', (_, unanswered, some) => {
    expect(checkLinearizability(long(unanswered, some)).verdict).toBe('ok')
  })

  test('a conflict has only the operations that contradict each other', () => {
    const stale = [
      {
        client: 'a',
        key: 'k5',
        command: { kind: 'set', value: 'old' },
        invokedAt: 1e6,
        answeredAt: 1e6 + 1,
        result: true,
      },
      {
        client: 'b',
        key: 'k5',
        command: { kind: 'set', value: 'new' },
        invokedAt: 1e6 + 2,
        answeredAt: 1e6 + 3,
        result: true,
      },
      { client: 'a', key: 'k5', command: { kind: 'get' }, invokedAt: 1e6 + 4, answeredAt: 1e6 + 5, result: 'old' },
    ] as const
    const { verdict, keys, conflict } = checkLinearizability([...long(0.05, ['get', 'set']), ...stale])
    expect({ verdict, keys }).toEqual({ verdict: 'violation', keys: ['k5'] })
    expect(describeConflict(conflict).split('\n')).toEqual([
      '1000000 to 1000001: client a: set k5 "old" → true',
      '1000002 to 1000003: client b: set k5 "new" → true',
      '1000004 to 1000005: client a: get k5 → "old"',
    ])
  })
})

test('too few states give no verdict', () => {
  const operation = { client: 1, key: 'k', invokedAt: 0, answeredAt: 9 }
  const operations = ['a', 'b', 'c'].flatMap((value) => [
    { ...operation, command: { kind: 'set', value } as const, result: true },
    { ...operation, command: { kind: 'get' } as const, result: value },
  ])
  expect(checkLinearizability(operations).verdict).toBe('ok')
  expect(checkLinearizability(operations, { statesMax: 2 })).toEqual({
    verdict: 'undecided',
    keys: ['k'],
    conflict: [],
  })
})

test('no verdict, if the unanswered commands have too many orders', () => {
  const lost = Array.from({ length: 6 }, (_, i): KeyOperation => {
    return { client: i, key: 'k', command: { kind: 'append', value: String(i) }, invokedAt: 0 }
  })
  const command = { kind: 'append', value: 'x' } as const
  const answered: KeyOperation = { client: 9, key: 'k', command, invokedAt: 1, answeredAt: 2, result: 7 }
  expect(checkLinearizability([...lost, answered]).verdict).toBe('ok')
  expect(checkLinearizability([...lost, answered], { statesMax: 100 }).verdict).toBe('undecided')
})
