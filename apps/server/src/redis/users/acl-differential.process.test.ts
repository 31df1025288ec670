import { expect, onTestFinished, test } from 'vitest'
import { shortestForm } from '../../testing/command-forms.js'
import { redisClient } from '../../testing/redis-client.js'
import { hasReference, startReference } from '../../testing/reference-redis.js'
import { testNode } from '../../testing/test-node.js'
import { CommandTable } from '../commands/command-table.js'

const users = ['%R~*', '%W~*', '%R~k* %W~k2', '~k1 (~k2 +@all)', '~* -@write', '~* -@dangerous', '~* -@slow']

test.skipIf(!hasReference)('each command with keys needs the same rights as in Redis', async () => {
  const redis = await startReference()
  onTestFinished(() => redis.stop())
  const [ours, theirs] = await Promise.all([redisClient((await testNode()).node), redisClient({ resp: redis })])
  const lines = new CommandTable().numbered
    .filter(({ keys, group }) => keys !== undefined && group !== 'caskade')
    .map((command) => shortestForm(command, (position) => `k${position}`).words.join(' '))
    .concat('eval return 2 k1 k2', 'set k1 v get', 'set k1 get')
  for (const rules of users) {
    const commands = [`ACL SETUSER ada reset +@all ${rules}`, ...lines.map((line) => `ACL DRYRUN ada ${line}`)]
    const allowed = async (client: typeof ours) => {
      const replies = await client.all(...commands)
      return commands.filter((_, i) => replies[i] === '+OK')
    }
    expect(await allowed(ours), rules).toEqual(await allowed(theirs))
  }
})

test.skipIf(!hasReference)('a rule may name each command of Redis', async () => {
  const redis = await startReference()
  onTestFinished(() => redis.stop())
  const [ours, theirs] = await Promise.all([redisClient((await testNode()).node), redisClient({ resp: redis })])
  const names = (await theirs.last('COMMAND LIST')).split(' ').slice(1)
  expect(names).toContain('client|pause')
  expect(await ours.last(`ACL SETUSER ada ${names.map((name) => `+${name} -${name}`).join(' ')}`)).toBe('+OK')
})
