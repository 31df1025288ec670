import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createTestCluster } from '../testing/test-cluster.js'

const command = (...args: string[]) => `*${args.length}\r\n${args.map(bulk).join('')}`
const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`

test('a slow reader gets all replies in order, while some are held for a commit and others are sent at once', async () => {
  const cluster = await createTestCluster()
  try {
    const [echoed, long] = ['e'.repeat(60_000), 'v'.repeat(20_000)]
    let [commands, expected] = ['', '']
    for (let i = 0; i < 150; i++) {
      // The node leads the partitions of some of these keys, and forwards the commands for the others.
      const [key, other] = [`{${i}}a`, `{${i}}b`]
      commands += command('SET', other, long) + command('ECHO', echoed) + command('SET', key, `${i}`)
      commands += command('GET', other) + command('DBSIZE') + command('GET', key) + command('PING')
      expected += `+OK\r\n${bulk(echoed)}+OK\r\n${bulk(long)}:${2 * i + 2}\r\n${bulk(`${i}`)}+PONG\r\n`
    }
    const socket = connect(cluster.nodes[0]!.resp.port, '127.0.0.1').setEncoding('latin1')
    socket.end(commands)
    await delay(500)
    let replies = ''
    for await (const chunk of socket) {
      replies += chunk
      await delay(2)
    }
    const short = (text: string) => text.replaceAll(echoed, 'echoed').replaceAll(long, 'long')
    expect(short(replies)).toBe(short(expected))
  } finally {
    await cluster.close()
  }
})
