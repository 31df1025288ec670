import { join } from 'node:path'
import { ciCases } from '@caskade/engine/testing'
import { freePorts, RespClient } from '@caskade/loadgen/testing'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import { bucketKinds } from '@caskade/server/bucket-kinds'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { hasChromium, startBrowser } from './browser.js'
import { openPage } from './page-checks.js'
import { configOf } from './page-node.js'

async function run({ resp }: Node, ...words: string[]): Promise<void> {
  const client = await RespClient.connect(resp.port)
  expect(await client.call(...words).finally(() => client.close())).toBe('+OK\r\n')
}

test.skipIf(!hasChromium).each(ciCases(bucketKinds, 0))(
  'an EventSource gets each change once through a long start of its node ($name)',
  async (kind) => {
    const directory = new TemporaryDirectory()
    onTestFinished(() => directory[Symbol.dispose]())
    const browser = await startBrowser()
    onTestFinished(() => browser.close())
    const [httpPort, peerPort, absentPort] = await freePorts(3)
    async function start(config: Partial<NodeConfig> = {}): Promise<Node> {
      const node = await startNode({
        dataDir: join(directory.path, 'data'),
        respPort: 0,
        httpPort,
        peerPort,
        ...configOf(kind),
        ...config,
      })
      onTestFinished(() => node.close())
      return node
    }
    const first = await start()
    await run(first, 'CASKADE.HISTORY', 'ON')
    const { page } = await openPage(browser, `http://127.0.0.1:${httpPort}`)
    await page.evaluate(`window.keys = []
    window.events = new EventSource('/api/v1/changes')
    events.onmessage = ({ data }) => keys.push(JSON.parse(data).key)
    new Promise((resolve) => { events.onopen = () => resolve() })`)
    const mayRepeat = kind.differs('streamedStates')
    async function keys(): Promise<string[]> {
      const received: string[] = await page.evaluate('keys.filter(Boolean)')
      return mayRepeat ? [...new Set(received)].sort() : received
    }
    await run(first, 'SET', 'before', '1')
    await expect.poll(keys).toEqual(['before'])
    await first.close()

    const unseen = await start({ httpPort: 0 })
    await run(unseen, 'SET', 'meanwhile', '1')
    await unseen.close()

    // This start lasts, because it waits for a node that does not run.
    const waiting = new AbortController()
    const lasting = { dataDir: join(directory.path, 'new'), peerPort: 0, join: [`127.0.0.1:${absentPort}`] }
    const starting = start({ ...lasting, signal: waiting.signal }).catch(() => {})
    const answer = await page.waitForResponse(/changes$/).finally(() => waiting.abort())
    await starting
    expect(answer.status()).toBe(200)

    await run(await start(), 'SET', 'after', '1')
    const written = ['before', 'meanwhile', 'after']
    await expect.poll(keys).toEqual(mayRepeat ? written.toSorted() : written)
  },
)
