// What docs/reference/platforms.md#bun-and-deno says, with the real programs.
import { spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { Agent, get } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { ciCases } from '@caskade/engine/testing'
import { freePorts } from '@caskade/loadgen/testing'
import { caskadePath, Program } from '@caskade/server/processes'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { quietRuntimes, type Runtime, runtimes } from '../packed/runtimes.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const libraryUser = fileURLToPath(new URL('library-user-main.js', import.meta.url))
const ownFiles = '--tls-cert-file tls/node.crt --tls-key-file tls/node.key --tls-ca-file tls/ca.crt'

/** .ci/programs.sh puts the oldest Deno that we test on the PATH. */
function onPath(name: string, ...command: Runtime['command']): Runtime & { isMissing: boolean } {
  const { stdout } = spawnSync(command[0], ['--version'], { env: { ...process.env, ...quietRuntimes } })
  const version = /\d+\.\d+\.\d+/.exec(String(stdout))?.[0]
  return { name: `${name} ${version ?? 'on the PATH'}`, command, install() {}, isMissing: version === undefined }
}

const tried: (Runtime & { isMissing?: boolean })[] = [
  onPath('Deno', 'deno', 'run', '--allow-all'),
  ...runtimes.filter(({ name }) => !name.startsWith('Node')),
]

for (const { name, command, install, isMissing } of ciCases(tried, -2, -1))
  describe.skipIf(isMissing)(name, () => {
    let cwd: string
    const start = (...words: string[]) => new Program([...command, ...words], { cwd, env: quietRuntimes })
    const read = (file: string) => readFileSync(join(cwd, file))

    async function run(...words: string[]): Promise<string> {
      await using program = start(...words)
      expect(await program.ended, program.output).toBe(0)
      return program.output
    }
    const caskade = (line: string) => run(caskadePath, ...line.split(' '))

    function background(line: string): Program {
      const program = start(caskadePath, ...line.trim().split(' '))
      onTestFinished(() => program[Symbol.asyncDispose]())
      return program
    }

    async function startNode(flags = '') {
      const [http, resp, peer] = (await freePorts(3)) as [number, number, number]
      const ports = `--http-port ${http} --resp-port ${resp} --peer-port ${peer} --cluster-client-port 0`
      const node = await background(`server --data-dir node-${http} ${ports} ${flags}`).printed(/Ctrl-C/)
      return { node, resp, peer, url: `http://127.0.0.1:${http}` }
    }

    beforeAll(async () => {
      install()
      const directory = new TemporaryDirectory()
      cwd = directory.path
      await caskade('cert init')
      await caskade('cert issue node localhost 127.0.0.1')
      return () => directory[Symbol.dispose]()
    })

    test('a program has both backends, encryption, history and indexes', async () => {
      expect(await run(libraryUser)).toBe('done\n')
    })

    test('a node answers each request of a connection, runs Lua, serves the client, and stops', async () => {
      const { node, resp, url } = await startNode()
      const replies = await text(
        connect(resp, '127.0.0.1').end(`SET a hello\r\nGET a\r\nEVAL "return #redis.call('GET', 'a')" 0\r\n`),
      )
      expect(replies).toBe('+OK\r\n$5\r\nhello\r\n:5\r\n')
      const agent = new Agent({ keepAlive: true, maxSockets: 1 })
      for (const isReused of [false, true, true]) {
        const request = get(`${url}/api/v1/kv/a`, { agent })
        const [response] = await once(request, 'response')
        expect([JSON.parse(await text(response)).value, request.reusedSocket]).toEqual(['hello', isReused])
      }
      expect(await run(libraryUser, `caskade://127.0.0.1:${resp}`)).toBe('done\n')
      expect(await node.signal('SIGTERM')).toBe(0)
    })

    test('a refusal reaches a client that reads only after its upload', async () => {
      const { url } = await startNode()
      const upload = Buffer.alloc(24 << 20)
      const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1', allowHalfOpen: true })
      onTestFinished(() => void socket.destroy())
      const fields = `host: localhost\r\ncontent-type: image/png\r\ncontent-length: ${upload.length}`
      socket.write(`PUT /api/v1/kv/a HTTP/1.1\r\n${fields}\r\n\r\n`)
      expect(await new Promise((resolve) => socket.on('error', resolve).write(upload, resolve))).toBeFalsy()
      expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 415 /)
    })

    test('import, both kinds of backup, restore and export', async () => {
      const { url } = await startNode('--backup-dir backups')
      writeFileSync(join(cwd, 'in.csv.gz'), gzipSync('key,value\na,é\n'))
      await caskade(`import in.csv.gz --url ${url}`)
      await caskade(`backup first --url ${url}`)
      await caskade('restore backups/first --data-dir restored')
      await caskade('key new --backup')
      const backup = background(`backup run target --key-file write.key --url ${url}`)
      await backup.until(
        async () => (await background('restore target --key-file restore.key --data-dir again').ended) === 0,
        { everyMs: 500 },
      )
      const again = await startNode('--data-dir again')
      expect(await caskade(`export --url ${again.url}`)).toBe('{"key": "a", "value": "é"}\n')
    })

    async function startWithTls(flags: string) {
      const [resp, http] = (await freePorts(2)) as [number, number]
      const ports = `--resp-tls-port ${resp} --http-tls-port ${http} --cluster-client-tls-port 0`
      const { node } = await startNode(`${ports} ${ownFiles} ${flags}`)
      return { node, resp, http }
    }

    test('TLS ports serve commands and the client, and take a new certificate', async () => {
      const { node, resp, http } = await startWithTls('--tls-clients optional')
      await caskade(`put a hello --url https://127.0.0.1:${http} ${ownFiles}`)
      expect(await run(libraryUser, `caskades://127.0.0.1:${resp}`, 'tls/ca.crt')).toBe('done\n')
      await caskade('cert issue node localhost 127.0.0.1')
      node.child.kill('SIGHUP')
      await node.printed(/certificate-reloaded/)
      for (const port of [resp, http]) {
        const socket = connectTls({ port, host: '127.0.0.1', ca: read('tls/ca.crt') })
        await once(socket, 'secureConnect')
        expect(socket.getPeerCertificate().raw).toEqual(new X509Certificate(read('tls/node.crt')).raw)
        socket.destroy()
      }
    })

    test('nodes with a secret are refused with the cause, and form a cluster as advised', async () => {
      const secret = '--cluster-secret-file tls/cluster-secret --partitions 4'
      await expect(startNode(secret)).rejects.toThrow(
        new RegExp(`${name} does not support TLS with pre-shared keys.*--peer-tls off`),
      )
      const first = await startNode(`${secret} --peer-tls off`)
      const second = await startNode(`${secret} --peer-tls off --join 127.0.0.1:${first.peer}`)
      await caskade(`put a hello --url ${first.url}`)
      expect(await caskade(`get a --url ${second.url}`)).toBe('hello')
    })
  })
