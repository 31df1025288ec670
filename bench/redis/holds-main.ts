import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { inTurns, median, option, rounded, startBench } from '../runner/index.js'
import { addMembers } from './filling.js'
import { caskadeSubject, redisSubject, type Subject, tag } from './subjects.js'

const { options, report, progress, save } = startBench('holds', {
  members: option.count(200_000, 'of each collection', 20),
  nodes: option.counts([1, 3], 'of Caskade'),
  rounds: option.count(3, 'each with new servers'),
})
const { members, nodes, rounds } = options
const half = members >> 1

const commands = [
  `HGETALL ${tag}hash`,
  `SMEMBERS ${tag}set`,
  `LRANGE ${tag}list 0 -1`,
  `ZRANGE ${tag}board 0 -1 WITHSCORES`,
  `LPOS ${tag}list none`,
  `LREM ${tag}list 1 none`,
  `SINTERCARD 2 ${tag}set ${tag}shifted`,
  `SUNIONSTORE ${tag}union ${tag}set ${tag}shifted`,
  `ZUNIONSTORE ${tag}sums 1 ${tag}board`,
  `COPY ${tag}hash ${tag}copy`,
  `RENAME ${tag}hash live`,
  `EXPIRE ${tag}board 9999`,
  `ZREMRANGEBYSCORE ${tag}board 0 ${half}`,
  `LTRIM ${tag}list 0 99`,
  `SPOP ${tag}shifted ${Math.floor(members / 20)}`,
  `DEL ${tag}set`,
].map((command) => command.split(' '))

interface Hold {
  /** The longest wait of the other client. */
  readonly heldMs: number
  /** Until the reply begins. */
  readonly replyMs: number
  readonly error: string | undefined
}

async function fill(client: RespClient): Promise<void> {
  const value = 'v'.repeat(20)
  const member = (i: number): string => `member:${String(i).padStart(9, '0')}`
  await addMembers(client, `HSET ${tag}hash`, members, (i) => `${member(i)} ${value}`)
  await addMembers(client, `SADD ${tag}set`, members, member)
  await addMembers(client, `SADD ${tag}shifted`, members, (i) => member(i + half))
  await addMembers(client, `RPUSH ${tag}list`, members, (i) => member(i) + value)
  await addMembers(client, `ZADD ${tag}board`, members, (i) => `${i} ${member(i)}`)
}

/** Parsing the reply would delay the other client here. So QUIT follows the command, and marks the end. */
async function hold(port: number, command: string[], other: RespClient): Promise<Hold> {
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  const start = performance.now()
  let [heldMs, replyMs, first] = [0, 0, '-no reply']
  socket.on('error', ({ message }) => (first = `-${message}`))
  socket.once('data', (bytes: Buffer) => {
    replyMs = performance.now() - start
    first = bytes.toString('latin1', 0, 200).split('\r')[0]!
  })
  socket.write(Buffer.concat([command, ['QUIT']].map(encodeCommand)))
  while (!socket.closed) {
    const askedAt = performance.now()
    await other.call('GET', `${tag}other`)
    heldMs = Math.max(heldMs, performance.now() - askedAt)
    await delay(1)
  }
  return { heldMs, replyMs, error: first.startsWith('-') ? first.slice(1) : undefined }
}

async function round(start: () => Promise<Subject>): Promise<{ name: string; holds: Hold[] }> {
  await using subject = await start()
  progress(subject.name)
  const client = await RespClient.connect(subject.port)
  await fill(client)
  const holds: Hold[] = []
  for (const command of commands) {
    await delay(50)
    holds.push(await hold(subject.otherPort, command, client))
  }
  client.close()
  return { name: subject.name, holds }
}

const found = await inTurns(
  [() => redisSubject(1), ...nodes.map((count) => () => caskadeSubject(count))],
  { rounds },
  round,
)
for (const own of found)
  for (const [i, [bench]] of commands.entries()) {
    const subject = own[0]!.name
    const medianOf = (figure: 'heldMs' | 'replyMs', all = own): number =>
      median(all.map(({ holds }) => holds[i]![figure]))
    const error = own.map(({ holds }) => holds[i]!.error).find(Boolean)
    report({
      bench,
      subject,
      heldMs: rounded(medianOf('heldMs')),
      replyMs: rounded(medianOf('replyMs')),
      ...(error && { error }),
    })
    if (own !== found[0] && error === undefined)
      report({
        bench,
        subject,
        bestPeer: 'redis',
        ratio: rounded(medianOf('heldMs', found[0]) / medianOf('heldMs'), 3),
      })
  }
save({ members, rounds })
