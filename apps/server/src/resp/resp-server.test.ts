import { CaskadeError, MemoryStore } from '@caskade/engine'
import { realRuntime } from '@caskade/engine/internal'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { encodeCommand } from '@caskade/loadgen/testing'
import { describe, expect, test } from 'vitest'
import { Router } from '../routing/router.js'
import { startRespServer as start } from '../testing/resp-server-start.js'

describe('pipelines', () => {
  test('QUIT answers and closes; later commands do not run', async () => {
    const store = new MemoryStore()
    const { connect } = await start({ store })
    const client = await connect()
    client.send('SET a 1\r\nQUIT\r\nSET a 2\r\n')
    expect(await client.untilClosed()).toBe('+OK\r\n+OK\r\n')
    expect(Buffer.from(store.getSync(Buffer.from('a'))!).toString()).toBe('1')
  })

  test('close runs the received commands and sends their replies', async () => {
    const { server, connect } = await start()
    const client = await connect()
    client.send('SET a 1\r\nGET a\r\n')
    await client.replies(1)
    await server.close()
    expect(await client.untilClosed()).toBe('$1\r\n1\r\n')
  })
})

describe('transactions', () => {
  test('a write over another protocol aborts EXEC', async () => {
    const store = new MemoryStore()
    const { connect } = await start({ store })
    const client = await connect()
    await client.call('SET', 'a', '1')
    await client.call('WATCH', 'a')
    await client.call('MULTI')
    await client.call('INCR', 'a')
    store.putSync(Buffer.from('a'), Buffer.from('5'))
    expect(await client.call('EXEC')).toBe('*-1\r\n')
    expect(await client.call('GET', 'a')).toBe('$1\r\n5\r\n')
  })

  test('all writes of EXEC are one atomic batch', async () => {
    let inside = 0
    let outside = 0
    let depth = 0
    class Watched extends MemoryStore {
      override atomic<T>(apply: () => T): T {
        depth++
        try {
          return super.atomic(apply)
        } finally {
          depth--
        }
      }
      override putFrom(...args: Parameters<MemoryStore['putFrom']>): number {
        if (depth > 0) inside++
        else outside++
        return super.putFrom(...args)
      }
    }
    const { connect } = await start({ store: new Watched() })
    const client = await connect()
    client.send(
      'MULTI\r\nSET a 1\r\nSET b 2\r\nINCR b\r\nGET\r\nEXEC\r\nMULTI\r\nSET a 1\r\nINCRBY a x\r\nSET b 2\r\nEXEC\r\n',
    )
    const replies = await client.replies(11)
    expect(replies[5]).toMatch(/^-EXECABORT /)
    expect(replies[10]).toBe('*3\r\n+OK\r\n-ERR value is not an integer or out of range\r\n+OK\r\n')
    expect([inside, outside]).toEqual([2, 0])
  })

  test('the queue is bounded', async () => {
    const { server, connect } = await start({ limits: { transactionBytesMax: 10_000 } })
    const client = await connect()
    await client.call('MULTI')
    expect(await client.call('SET', 'a', 'x'.repeat(5000))).toBe('+QUEUED\r\n')
    expect(await client.call('SET', 'b', 'x'.repeat(5000))).toMatch(/^-ERR a transaction may have at most 10000 bytes/)
    expect(await client.call('EXEC')).toMatch(/^-EXECABORT /)
    expect(server.clientBytes).toBe(0)
  })
})

describe('keys and limits', () => {
  test('a reply over the output limit is an error, and the connection stays open', async () => {
    const { connect } = await start({ valueBytesMax: 100_000, limits: { outputBytesMax: 1 } })
    const client = await connect()
    await client.call('SET', 'a', 'x'.repeat(90_000))
    expect(await client.call('MGET', 'a', 'a', 'a')).toMatch(/^-ERR the reply is larger than/)
    expect(await client.call('PING')).toBe('+PONG\r\n')
  })

  test('a reply that does not fit any more undoes its EXEC', async () => {
    const { connect } = await start({ valueBytesMax: 100_000, limits: { outputBytesMax: 1 } })
    const client = await connect()
    // The reply size limit is 200,000 bytes (twice `valueBytesMax`). These two values leave too little of it even for
    // an error message.
    await client.call('SET', 'a', 'x'.repeat(99_980))
    await client.call('SET', 'b', 'x'.repeat(99_970))
    client.send('MULTI\r\nINCR n\r\nGET a\r\nGET b\r\nGET a\r\nEXEC\r\nGET n\r\n')
    const [exec, after] = (await client.replies(7)).slice(-2)
    expect(exec).toMatch(/^-EXECABORT .*the reply is larger than 200000 bytes[^\r]*\r\n$/)
    expect(after).toBe('$-1\r\n')
  })

  test('a client over the limit gets an error', async () => {
    const { connect } = await start({ limits: { clientsMax: 1 } })
    const client = await connect()
    expect(await client.call('PING')).toBe('+PONG\r\n')
    expect(await (await connect()).untilClosed()).toBe('-ERR max number of clients reached\r\n')
  })
})

describe('authentication', () => {
  const options = { password: 'secret' }

  test('commands need AUTH first', async () => {
    const { connect } = await start(options)
    const client = await connect()
    expect(await client.call('GET', 'a')).toBe('-NOAUTH Authentication required.\r\n')
    expect(await client.call('NOTHING')).toMatch(/^-ERR unknown command/)
    expect(await client.call('AUTH', 'wrong')).toMatch(/^-WRONGPASS /)
    expect(await client.call('AUTH', 'nobody', 'secret')).toMatch(/^-WRONGPASS /)
    expect(await client.call('HELLO', '3')).toMatch(/^-NOAUTH HELLO must be called/)
    expect(await client.call('HELLO', '3', 'AUTH', 'default', 'wrong')).toMatch(/^-WRONGPASS /)
    client.send(
      Buffer.concat([
        encodeCommand(['AUTH', 'wrong']),
        encodeCommand(['SET', 'a', '1']),
        encodeCommand(['AUTH', 'secret']),
        encodeCommand(['GET', 'a']),
      ]),
    )
    expect((await client.replies(4)).map((reply) => reply.slice(0, 5))).toEqual([
      '-WRON',
      '-NOAU',
      '+OK\r\n',
      '$-1\r\n',
    ])
    expect(await client.call('RESET')).toBe('+RESET\r\n')
    expect(await client.call('GET', 'a')).toMatch(/^-NOAUTH /)
    expect(await client.call('HELLO', '3', 'AUTH', 'default', 'secret')).toMatch(/^%7/)
    expect(await client.call('GET', 'a')).toBe('_\r\n')
  })

  test('before AUTH, arguments are short', async () => {
    const { connect } = await start(options)
    const client = await connect()
    client.send('*3\r\n$3\r\nSET\r\n$1\r\na\r\n$16385\r\n')
    expect(await client.untilClosed()).toBe('-ERR Protocol error: unauthenticated bulk length\r\n')
  })
})

describe('the client commands', () => {
  test('LIST, INFO, SETNAME, SETINFO, KILL', async () => {
    const { connect } = await start()
    const [a, b] = [await connect(), await connect()]
    await a.call('CLIENT', 'SETNAME', 'first')
    await a.call('CLIENT', 'SETINFO', 'LIB-NAME', 'mine')
    expect(await a.call('CLIENT', 'INFO')).toMatch(/name=first .*lib-name=mine/)
    const id = Number((await b.call('CLIENT', 'ID')).slice(1))
    expect(await a.call('CLIENT', 'LIST', 'ID', String(id))).toContain(`id=${id} addr=127.0.0.1:`)
    expect(await a.call('CLIENT', 'KILL', 'ID', String(id))).toBe(':1\r\n')
    expect(await b.untilClosed()).toBe('')
    const mine = /addr=(\S+)/.exec(await a.call('CLIENT', 'INFO'))![1]!
    expect(await a.call('CLIENT', 'KILL', mine)).toBe('+OK\r\n')
    expect(await a.untilClosed()).toBe('')
  })

  test('LIST shows the memory of each connection', async () => {
    const store = new MemoryStore()
    store.putSync(Buffer.from('big'), Buffer.alloc(8 * 1024 * 1024))
    const { server, connect } = await start({ store })
    const [lister, unfinished, unread] = [await connect(), await connect(), await connect()]
    const fields = async (name: string) => {
      const lines = (await lister.call('CLIENT', 'LIST')).split('\n')
      const line = lines.find((each) => each.includes(` name=${name} `))!
      return Object.fromEntries(line.split(' ').map((field) => field.split('=')))
    }
    await lister.call('CLIENT', 'SETNAME', 'lister')
    await unfinished.call('CLIENT', 'SETNAME', 'unfinished')
    await unread.call('CLIENT', 'SETNAME', 'unread')
    const part = '*2\r\n$4\r\nECHO\r\n$1000\r\nabc'
    unfinished.send(part)
    unread.socket.pause()
    unread.send('GET big\r\n')
    while (server.counters.commands < 4 || server.clientBytes < 1024 * 1024) await lister.call('PING')

    const listing = await fields('lister')
    expect(listing).toMatchObject({ qbuf: String(encodeCommand(['CLIENT', 'LIST']).length), omem: '0', events: 'r' })
    const waiting = await fields('unfinished')
    expect(waiting).toMatchObject({ qbuf: String(part.length), omem: '0', events: 'r' })
    expect(Number(waiting['tot-mem'])).toBe(Number(waiting.qbuf) + Number(waiting['qbuf-free']))
    // The node keeps receiving from a client that does not read.
    await expect.poll(() => fields('unread'), { timeout: 60_000 }).toMatchObject({ qbuf: '0', oll: '1', events: 'rw' })
    const slow = await fields('unread')
    expect(Number(slow.omem)).toBeGreaterThan(1024 * 1024)
    expect(slow['tot-mem']).toBe(slow.omem)
  })

  test('REPLY OFF, SKIP and ON', async () => {
    const { connect } = await start()
    const client = await connect()
    client.send(
      'CLIENT REPLY OFF\r\nPING\r\nNOTHING\r\nKEYS *\r\nCLIENT REPLY ON\r\nCLIENT REPLY SKIP\r\nSET a 1\r\nGET a\r\n',
    )
    expect(await client.replies(2)).toEqual(['+OK\r\n', '$1\r\n1\r\n'])
  })
})

describe('slow log and latency', () => {
  test('list slow commands, without passwords', async () => {
    const { connect } = await start()
    const client = await connect()
    await client.call('CONFIG', 'SET', 'slowlog-log-slower-than', '0', 'slowlog-max-len', '3')
    await client.call('AUTH', 'default', 'secret')
    await client.call('SET', 'a', 'x'.repeat(200))
    const entries = await client.call('SLOWLOG', 'GET')
    expect(entries).toContain(`${'x'.repeat(128)}... (72 more bytes)`)
    expect(entries).not.toContain('secret')
    expect(await client.call('SLOWLOG', 'LEN')).toBe(':3\r\n')
    await client.call('CONFIG', 'SET', 'latency-monitor-threshold', '1')
    await client.call('SET', 'b', Buffer.alloc(8 * 1024 * 1024))
    for (let i = 0; i < 20; i++) await client.call('BITCOUNT', 'b')
    expect(await client.call('LATENCY', 'LATEST')).toContain('$7\r\ncommand\r\n')
    expect(await client.call('LATENCY', 'HISTORY', 'command')).toMatch(/^\*[1-9]/)
    expect(await client.call('LATENCY', 'HISTOGRAM', 'bitcount')).toContain('bitcount')
    expect(await client.call('LATENCY', 'RESET')).toBe(':1\r\n')
  })
})

describe('the store', () => {
  class Failing extends MemoryStore {
    error: Error | undefined
    override putFrom(...args: Parameters<MemoryStore['putFrom']>): number {
      if (this.error) throw this.error
      return super.putFrom(...args)
    }
    override borrow(...args: Parameters<MemoryStore['borrow']>) {
      if (this.error?.message === 'unreadable') throw this.error
      return super.borrow(...args)
    }
  }

  test('its errors become error replies', async () => {
    const store = new Failing()
    const { connect } = await start({ store })
    const client = await connect()
    await client.call('SET', 'a', '1')
    store.error = new CaskadeError('CASKADE_DISK_FULL', 'no space')
    expect(await client.call('SET', 'a', '2')).toMatch(/^-MISCONF The disk is full/)
    expect(await client.call('GET', 'a')).toBe('$1\r\n1\r\n')
    client.send('MULTI\r\nSET a 3\r\nGET a\r\nEXEC\r\n')
    expect((await client.replies(4))[3]).toMatch(/^-MISCONF [^\r]*\r\n$/)
    store.error = new CaskadeError('CASKADE_READ_ONLY', 'fsync failed')
    expect(await client.call('INCR', 'a')).toMatch(/^-MISCONF The store is read-only/)
    store.error = new CaskadeError('CASKADE_CORRUPTION', 'unreadable')
    expect(await client.call('GET', 'a')).toMatch(/^-ERR CASKADE_CORRUPTION/)
    expect(await client.call('MGET', 'a', 'a')).toMatch(/^-ERR CASKADE_CORRUPTION/)
  })

  class Slow extends MemoryStore {
    pending: { resolve: () => void; reject: (error: Error) => void; promise: Promise<void> } | undefined
    pressing: Promise<void> | undefined
    delay(): void {
      let outcome: Omit<NonNullable<typeof this.pending>, 'promise'> | undefined
      const promise = new Promise<void>((resolve, reject) => {
        outcome = { resolve, reject }
      })
      this.pending = { ...outcome!, promise }
    }
    override durable(): undefined {
      return this.pending?.promise as unknown as undefined
    }
    override backpressure(): undefined {
      return this.pressing as unknown as undefined
    }
  }

  test('a reply to a write waits until the write is durable; other clients do not wait', async () => {
    const store = new Slow()
    const { connect } = await start({ store })
    const [writer, reader] = [await connect(), await connect()]
    store.delay()
    writer.send('SET a 1\r\nGET a\r\n')
    let answered = false
    const replies = writer.replies(2).then((found) => {
      answered = true
      return found
    })
    for (let i = 0; i < 5; i++) await reader.call('GET', 'a')
    expect(answered).toBe(false)
    const { resolve } = store.pending!
    store.pending = undefined
    resolve()
    expect(await replies).toEqual(['+OK\r\n', '$1\r\n1\r\n'])
  })

  test.each([
    ['an fsync', 1, true],
    ['the client to read', 32 << 20, false],
  ])('a repeated invalidation keeps its distance from a reply that waits for %s', async (_, bytes, isSyncing) => {
    const store = new Slow()
    store.putSync(Buffer.from('a'), Buffer.alloc(bytes))
    const timers = new SimulatedRuntime()
    const runtime = { ...realRuntime, after: timers.after.bind(timers) }
    const { connect } = await start({
      store,
      router: new Router({ store, runtime }),
      limits: { outputBytesSoft: 64 << 20 },
    })
    const [client, other] = [await connect(), await connect()]
    for (const command of ['HELLO 3', 'CLIENT TRACKING ON', 'MULTI', 'GET a', 'DEL a'])
      await client.call(...command.split(' '))
    if (isSyncing) store.delay()
    client.socket.pause()
    client.send('EXEC\r\n')
    while ((await other.call('EXISTS', 'a')) !== ':0\r\n');
    await timers.advance(200)
    store.pending?.resolve()
    client.socket.resume()
    const invalidation = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n'
    expect([(await client.replies(2))[1], await client.call('PING')]).toEqual([invalidation, '+PONG\r\n'])
    await timers.advance(51)
    expect(await client.call('PING')).toBe(invalidation)
  })

  test('if a write may not be durable, the connection closes without a reply', async () => {
    const store = new Slow()
    const { connect } = await start({ store })
    const writer = await connect()
    store.delay()
    writer.send('SET a 1\r\n')
    const closed = writer.untilClosed()
    const other = await connect()
    await other.call('PING')
    store.pending!.reject(new CaskadeError('CASKADE_IO', 'fsync failed'))
    expect(await closed).toBe('')
  })

  test('if a write may not be durable, a long command after it gets no reply either', async () => {
    const store = new Slow()
    const { server, connect } = await start({ store })
    const writer = await connect()
    store.delay()
    writer.send('SET a 1\r\nKEYS *\r\n')
    const closed = writer.untilClosed()
    await (await connect()).call('PING')
    store.pending!.reject(new CaskadeError('CASKADE_IO', 'fsync failed'))
    expect(await closed).toBe('')
    expect(server.clientBytes).toBe(0)
  })

  test('backpressure stops the writer, not the others', async () => {
    const store = new Slow()
    const { connect } = await start({ store })
    const [writer, other] = [await connect(), await connect()]
    let release = () => {}
    store.pressing = new Promise((resolve) => {
      release = resolve
    })
    expect(await writer.call('SET', 'a', '1')).toBe('+OK\r\n')
    writer.send('SET a 2\r\n')
    for (let i = 0; i < 5; i++) expect(await other.call('GET', 'a')).toBe('$1\r\n1\r\n')
    store.pressing = undefined
    release()
    expect(await writer.replies(1)).toEqual(['+OK\r\n'])
  })
})

test('TTL is exact to the millisecond', async () => {
  let now = 1_000_000
  const clock = () => now
  const { connect } = await start({ clock, store: new MemoryStore({ clock }) })
  const client = await connect()
  await client.call('SET', 'a', '1', 'PX', '1500')
  now += 1499
  expect(await client.call('PTTL', 'a')).toBe(':1\r\n')
  expect(await client.call('GET', 'a')).toBe('$1\r\n1\r\n')
  now += 1
  expect(await client.call('GET', 'a')).toBe('$-1\r\n')
  expect(await client.call('PTTL', 'a')).toBe(':-2\r\n')
})

test('EXPIRE refuses seconds that overflow 64-bit milliseconds', async () => {
  const { connect } = await start()
  const client = await connect()
  await client.call('SET', 'a', '1')
  for (const name of ['expire', 'expireat'])
    expect(await client.call(name, 'a', '-9223372036854776')).toBe(`-ERR invalid expire time in '${name}' command\r\n`)
  expect(await client.call('EXISTS', 'a')).toBe(':1\r\n')
  expect(await client.call('EXPIRE', 'a', '-9223372036854775')).toBe(':1\r\n')
  expect(await client.call('EXISTS', 'a')).toBe(':0\r\n')
})

test('an HTTP request closes the connection', async () => {
  const { connect } = await start()
  const client = await connect()
  client.send('POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET a 1\r\n')
  expect(await client.untilClosed()).toBe('')
})
