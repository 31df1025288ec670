import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { startServer } from './testing/caskade-process.js'
import { temporaryDirectory } from './testing/test-node.js'

test.each(['lsm', 'bitcask'])(
  'a node alone whose directory is removed refuses writes, and says so: %s',
  async (store) => {
    const directory = join(await temporaryDirectory(), 'data')
    const node = await startServer(directory, '--store', store)
    expect((await node.caskade('put', 'before', '1')).code).toBe(0)
    rmSync(directory, { recursive: true })
    await vi.waitFor(
      async () => expect(await (await fetch(`${node.url}/readyz`)).text()).toContain('was removed'),
      30_000,
    )
    expect((await fetch(`${node.url}/readyz`)).status).toBe(503)
    expect((await node.caskade('put', 'after', '1')).code).toBe(1)
    expect((await node.caskade('get', 'before')).code).toBe(0)
    node.child.kill('SIGTERM')
    expect(await node.ended).toMatchObject({ code: 1, err: expect.stringContaining('files-lost') })
  },
)

test.each(['LOCK', 'cluster/journal', 'cluster/node'])('a member ends when %s is removed', async (name) => {
  const directory = await temporaryDirectory()
  const node = await startServer(directory)
  // Creating a bucket turns the node into a cluster member.
  expect(await node.caskade('bucket', 'put', 'b:', '--kind', 'multi-master')).toMatchObject({ code: 0, err: '' })
  rmSync(join(directory, name), { recursive: true })
  const { code, err } = await node.ended
  expect(code).toBe(1)
  expect(err).toMatch(new RegExp(`cluster-failed.*${name}.* was removed`, 's'))
})
