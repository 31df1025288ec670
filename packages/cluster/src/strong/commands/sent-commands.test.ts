import { expect, test } from 'vitest'
import { Command, noBytes } from './command.js'
import { SentCommands } from './sent-commands.js'

test('commands are found and become late one by one, also if their ids share a slot', () => {
  const sent = new SentCommands()
  const commands = [1, 2, 1 + 2 ** 20, 1 + 2 ** 32].map((id, i) =>
    Object.assign(new Command({ answered: () => {} }, 0, 0, noBytes, true, 10 * i + 10), { id }),
  )
  for (const command of commands) sent.add(command)
  expect([sent.all(), sent.get(1 - 2 ** 32)]).toEqual([commands, undefined])
  for (const command of commands) {
    expect(sent.get(command.id)).toBe(command)
    expect([sent.expired(command.deadlineMs - 1), sent.expired(command.deadlineMs)]).toEqual([[], [command]])
    sent.delete(command)
    expect(sent.get(command.id)).toBeUndefined()
  }
  expect(sent.size).toBe(0)
})
