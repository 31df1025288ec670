import { expect, test } from 'vitest'
import { shortestForm } from '../../../testing/command-forms.js'
import { redisClient } from '../../../testing/redis-client.js'
import { deploymentsOfBothKinds } from '../../../testing/test-node.js'
import { CommandTable } from '../command-table.js'

const commands = new CommandTable().numbered.filter(
  ({ runOnKeys, script, recordSpec: records }) =>
    runOnKeys !== undefined && script === undefined && records === undefined,
)

test.each(deploymentsOfBothKinds)(
  'the empty key is absent for reads and deletions, and refused by writes: $where',
  async ({ kind, testNode }) => {
    const { all, last } = await redisClient((await testNode()).node)
    for (const database of [0, 1]) {
      await last(`SELECT ${database}`)
      const isStrong = database > 0 || !kind.differs('scripts')
      for (const command of commands) {
        const { words, keys } = shortestForm(command, () => '0')
        const lineWith = (key: string) => words.map((word, at) => (at === keys[0] ? key : word)).join(' ')
        const replies = (key: string, line = lineWith(key)) =>
          isStrong || keys.length === 1
            ? all(line, 'MULTI', line, 'EXEC', `EVAL return(redis.pcall(unpack(ARGV))) 1 ${key} ${line}`)
            : all(line)
        if (command.isWrite && !/^(del|unlink)$/.test(command.name))
          expect(await last(lineWith('')), command.fullName).toMatch(/^-ERR invalid key/)
        else if (!isStrong && (command.emitsOwnEvents || (keys.length > 1 && command.merge === undefined)))
          // The empty key is in no multi-master bucket, so a command that also has such a key spans both stores.
          await kind.unlessRefused(command.emitsOwnEvents ? 'collections' : 'transactions', async () => {
            throw new Error(await last(lineWith(command.emitsOwnEvents ? 'absent' : '')))
          })
        else
          expect(await replies(''), command.fullName).toEqual(
            (await replies('absent')).map((reply) => reply.replace('absent', '')),
          )
      }
      expect(await last("EVAL redis.call('set',KEYS[1],1) 1 ")).toMatch(/^-ERR invalid key/)
      // django-cacheops passes its prefix, which is empty by default, as a key.
      expect(await last("EVAL return(redis.call('set',KEYS[1]..KEYS[2],'rows')) 2  a")).toBe('+OK')
      const many = Array.from({ length: 150 }, (_, i) => i).join(' ')
      expect(await all('MGET a  b', `EXISTS a  ${many}`, 'DEL b  a', 'DBSIZE')).toEqual([
        '*3 rows $-1 $-1',
        ':1',
        ':1',
        ':0',
      ])
    }
  },
)
