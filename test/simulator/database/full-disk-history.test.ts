import { historyKeys } from '@caskade/engine'
import { expect, test } from 'vitest'
import { cluster, stored } from '../clusters/deployments.js'

async function withOneFullDisk() {
  const deployment = await cluster()
  const { world, command, use, advance } = deployment
  await use(({ history }) => history.set({}))
  await advance(10)
  const since = deployment.routers[0]!.runtime.wallMs()
  await command('SET', '{a}', '1')
  await advance(70_000)
  const setFull = (node: number, isFull: boolean) => {
    world.nodes[node]!.strongDisk.store.isNearlyFull = isFull
  }
  const read = async (node: number) =>
    (await use(({ history }) => history.read({ since }), node)).changes.map(({ key }) => Buffer.from(key).toString())
  setFull(0, true)
  await advance(20_000)
  return { ...deployment, setFull, read }
}

test('one full disk leaves the history whole at every node', async () => {
  const { read, setFull, advance } = await withOneFullDisk()
  for (const node of [0, 1, 2]) expect(await read(node)).toEqual(['{a}'])
  setFull(0, false)
  await advance(20_000)
  for (const node of [0, 1, 2]) expect(await read(node)).toEqual(['{a}'])
})

test.each(['is full', 'stays dead'])(
  'if a second owner %s, the history makes room, and readers are told',
  async (how) => {
    const deployment = await withOneFullDisk()
    if (how === 'is full') deployment.setFull(2, true)
    else deployment.world.nodes[2]!.crash()
    await deployment.advance(how === 'is full' ? 15_000 : 80_000)
    expect(stored({ ...deployment, routers: deployment.routers.slice(0, 2) }, historyKeys)).toBe(0)
    await expect(deployment.read(1)).rejects.toMatchObject({ code: 'CASKADE_TOO_OLD' })
  },
)
