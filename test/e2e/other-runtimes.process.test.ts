import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { freePorts } from '@caskade/loadgen/testing'
import { caskadePath, Program } from '@caskade/server/processes'
import { expect, test } from 'vitest'
import { runtimes } from '../packed/runtimes.js'
import { TemporaryDirectory } from '../temporary-directory.js'

test.for(runtimes.filter(({ name }) => name === 'Deno'))(
  'under $name a node answers each request of a connection, and stops',
  { timeout: 400_000 },
  async ({ install, command: [program, ...first] }) => {
    install()
    using directory = new TemporaryDirectory()
    const [http, resp] = (await freePorts(2)) as [number, number]
    const ports = ['--http-port', `${http}`, '--resp-port', `${resp}`, '--peer-port', '0']
    const env = { DENO_NO_UPDATE_CHECK: '1' }
    await using node = new Program([program, ...first, caskadePath, 'server', '--data-dir', directory.path, ...ports], {
      env,
    })
    const url = `http://127.0.0.1:${http}`
    const status = async () => (await fetch(`${url}/readyz`).catch(() => undefined))?.status
    await expect.poll(status, { timeout: 120_000, interval: 200 }).toBe(200)

    const replies = await text(connect(resp, '127.0.0.1').end('SET a hello\r\nGET a\r\n'))
    expect(replies).toBe('+OK\r\n$5\r\nhello\r\n')
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    for (const isReused of [false, true, true]) {
      const request = get(`${url}/api/v1/kv/a`, { agent })
      const [response] = await once(request, 'response')
      expect([JSON.parse(await text(response)).value, request.reusedSocket]).toEqual(['hello', isReused])
    }
    expect(await node.signal('SIGTERM')).toBe(0)
  },
)
