import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ciCases } from '@caskade/engine/testing'
import { freePorts } from '@caskade/loadgen/testing'
import { caskadePath, ServerProcess } from '@caskade/server/processes'
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { builtRelease, whyNotBuildable } from '../support/released-program.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { pollOptions } from './machines.js'

const comment = '# This file is managed by a tool. Do not edit.'
const secret = 'a1'.repeat(32)

const whyNot = whyNotBuildable('62fa0fa2')

describe.skipIf(whyNot !== undefined)(whyNot ?? 'a cluster of a release that takes comments for secrets', () => {
  let released: string
  beforeAll(async () => {
    released = join(await builtRelease('62fa0fa2'), 'dist/bin/caskade.js')
  }, 900_000)

  const files = [
    ['cluster-secret-file', `${comment}\n${secret}\n`],
    ['cluster-secret-file', `${comment}\n`],
    ['password-file', `${comment}\n${secret}\n`],
  ] as const

  test.each(ciCases(files, 0))(
    'is upgraded node by node, and then the comment admits nobody: %s with %j',
    async (flag, before) => {
      const directory = new TemporaryDirectory()
      onTestFinished(() => directory[Symbol.dispose]())
      const ports = await freePorts(12)
      const passwords = new Map<ServerProcess, string>()
      const start = async (i: number, program: string, text: string, seeds = [0, 1, 2]) => {
        const file = join(directory.path, `secret-${i}`)
        writeFileSync(file, text, { mode: 0o600 })
        const list = seeds.map((each) => `127.0.0.1:${ports[each]}`).join()
        const node = await ServerProcess.spawn({
          program,
          directory: join(directory.path, `${i}`),
          respPort: ports[4 + i]!,
          httpPort: ports[8 + i]!,
          args: [
            `--${flag}`,
            file,
            ...`--peer-port ${ports[i]} --machine m${i} --partitions 4 --join ${list}`.split(' '),
          ],
        })
        onTestFinished(async () => void (await node.signal('SIGKILL')))
        passwords.set(node, program === released ? comment : secret)
        return node
      }
      const ask = (node: ServerProcess, path: string, body?: object) =>
        fetch(`http://127.0.0.1:${node.httpPort}/api/v1/${path}`, {
          headers: {
            authorization: `Basic ${btoa(`default:${passwords.get(node)}`)}`,
            'content-type': 'application/json',
          },
          ...(body && { method: 'PUT', body: JSON.stringify(body) }),
        })
      const nodes = await Promise.all([0, 1, 2].map((i) => start(i, released, before)))
      const expectHealthy = (step: number) =>
        vi.waitFor(async () => {
          expect((await ask(nodes[0]!, `kv/${step}`, { value: step })).status, nodes[0]!.output).toBe(200)
          for (const node of nodes) {
            expect(await (await ask(node, 'cluster')).json(), node.output).toMatchObject({
              withFewerCopies: 0,
              spareNodes: 1,
            })
            for (let value = 0; value <= step; value++)
              expect(await (await ask(node, `kv/${value}?consistency=eventual`)).json()).toMatchObject({ value })
          }
        }, pollOptions)

      await expectHealthy(0)
      for (const i of [0, 1, 2]) {
        await nodes[i]!.signal('SIGTERM')
        nodes[i] = await start(i, caskadePath, `${comment}\n${secret}\n`)
        await expectHealthy(i + 1)
      }
      const stranger = await start(3, released, `${comment}\n${'b2'.repeat(32)}\n`, [0])
      await vi.waitFor(
        () => expect(stranger.output).toMatch(/another cluster secret|not have the same secret/),
        pollOptions,
      )
      expect(await (await ask(nodes[0]!, 'cluster')).json()).toHaveProperty('nodes.length', 3)
      passwords.set(nodes[0]!, comment)
      if (flag === 'password-file') expect((await ask(nodes[0]!, 'kv/0')).status).toBe(401)
    },
    300_000,
  )
})
