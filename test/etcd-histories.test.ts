import { readFileSync } from 'node:fs'
import { checkLinearizability, type KeyCommand, type KeyOperation } from '@caskade/cluster/internal/checking'
import { expect, test } from 'vitest'

/** The file explains its format. */
const histories = readFileSync(new URL('../fixtures/etcd-histories.txt', import.meta.url), 'latin1')
  .trimEnd()
  .split('\n')
  .filter((line) => !line.startsWith('#'))
  .map((line) => {
    const [verdict, log, ...events] = line.split(' ')
    return [log!, verdict!, events] as const
  })

function commandOf(kind: string, values: string): KeyCommand {
  if (kind === 'r') return { kind: 'get' }
  return kind === 'w' ? { kind: 'set', value: values } : { kind: 'compareAndSet', from: values[0]!, to: values[1]! }
}

function operationsOf(events: readonly string[]): KeyOperation[] {
  const operations: KeyOperation[] = []
  for (const [time, event] of events.entries()) {
    const [, client, kind, values] = /^(\d+)(\D)(\d*)$/.exec(event)! as unknown as [string, string, string, string]
    if ('rwc'.includes(kind)) operations.push({ client, key: 'k', command: commandOf(kind, values), invokedAt: time })
    else {
      const begun = operations.findLastIndex((operation) => operation.client === client)
      const result = kind === '=' ? values || null : kind === '+'
      operations[begun] = { ...operations[begun]!, answeredAt: time, result }
    }
  }
  return operations
}

test.each(histories)('the published history %s of etcd has the published verdict: %s', (_, verdict, events) => {
  expect(checkLinearizability(operationsOf(events)).verdict).toBe(verdict)
})
