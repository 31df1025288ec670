import { takeBrokenInvariants } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import type { DeliberateBug } from './testing/bug-hooks.js'
import { startCaskade, startServer } from './testing/caskade-process.js'
import { Program } from './testing/server-process.js'
import { temporaryDirectory } from './testing/test-node.js'

const moduleUrl = (path: string) => JSON.stringify(new URL(path, import.meta.url).href)

test('caskade server exits at a broken invariant that a catch block hides, and loses no record', async () => {
  const directory = await temporaryDirectory()
  const broken = `if (url.includes('broken')) globalThis.engine.invariant(false, 'the URL must not be %s', url);`
  // Ordinarily, an error at this place hands the request to Fastify.
  const check = 'this.#checks.checkSupported(head, matched.route);'
  const bug: DeliberateBug = ['direct-route.js', check, broken]
  const loader = `
    import { register } from 'node:module'
    register(${moduleUrl('testing/bug-hooks.js')}, { data: ${JSON.stringify(bug)} })
    globalThis.engine = await import(${JSON.stringify(import.meta.resolve('@caskade/engine/internal'))})`
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(loader)}` }
  const ports = ['--resp-port', '0', '--http-port', '0', '--peer-port', '0']
  const node = startCaskade(['server', '--data-dir', directory, ...ports], { env })
  await node.program.printed(/Ctrl-C/)
  const url = `${/HTTP +(http:\S+)/.exec(node.out())![1]}/api/v1/kv`
  const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"value":"kept"}' }
  expect((await fetch(`${url}/before`, put)).status).toBe(200)
  // A request with the same headers as the one before it would skip the check.
  const headers = { 'content-type': 'application/json; charset=utf-8' }
  await expect(fetch(`${url}/broken`, { ...put, headers })).rejects.toThrow('fetch failed')
  const { code, err } = await node.ended
  expect(code).toBe(1)
  expect(err).toMatch(/"level":"fatal".*"event":"invariant-broken"/)
  expect(err).toContain('\ncaskade: broken invariant: the URL must not be /api/v1/kv/broken. This is a bug in Caskade')
  expect(takeBrokenInvariants()).toMatchObject([{ rule: 'the URL must not be /api/v1/kv/broken' }])
  const restarted = await startServer(directory)
  expect((await restarted.caskade('get', 'before')).out).toContain('kept')
  expect((await restarted.caskade('get', 'broken')).code).toBe(1)
})

test('inside another program, cluster members stop at once, and the error is an uncaught exception', async () => {
  const script = `
    import { invariant } from ${JSON.stringify(import.meta.resolve('@caskade/engine/internal'))}
    import { createTestCluster } from ${moduleUrl('test-cluster/index.js')}
    const uncaught = new Set()
    process.on('uncaughtException', ({ code, rule }) => uncaught.add(code + ' ' + rule))
    const cluster = await createTestCluster({ nodes: 3, partitions: 2 })
    const members = cluster.nodes.map(({ server }) => server.partitions.node)
    const framesSent = () => members.reduce((sum, member) => sum + member.framesSent, 0)
    const before = framesSent()
    try {
      invariant(false, 'the test must fail')
    } catch {}
    while (!members.every(({ isClosed }) => isClosed)) await new Promise(setImmediate)
    const served = await fetch(cluster.url + '/livez').then(() => true, () => false)
    await cluster.close()
    console.log(JSON.stringify({ uncaught: [...uncaught], frames: framesSent() - before, served }))`
  const program = new Program([process.execPath, '--input-type=module', '--eval', script])
  onTestFinished(() => program[Symbol.asyncDispose]())
  await program.ended
  expect(JSON.parse(program.output)).toEqual({
    uncaught: ['CASKADE_INTERNAL the test must fail'],
    frames: 0,
    served: false,
  })
})
