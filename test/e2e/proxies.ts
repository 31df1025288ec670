// Runs the proxy files of deploy/ with the addresses of a test. Each proxy is killed when the test ends.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { freePort, freePorts } from '@caskade/loadgen/testing'
import type { TestCluster } from '@caskade/server/testing'
import { onTestFinished, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

export const hasHaproxy: boolean = spawnSync('haproxy', ['-v']).status === 0
export const hasNginx: boolean = spawnSync('nginx', ['-v']).status === 0

export interface RunningProxy {
  readonly url: string
  /** Its standard error so far. */
  log: string
}

export const deployFile = (name: string): string =>
  readFileSync(new URL(`../../../deploy/${name}`, import.meta.url), 'utf8')

export const httpPortsOf = ({ nodes }: TestCluster): number[] => nodes.map(({ server }) => server.http.port)

export const portsOf = ({ nodes }: TestCluster): { resp: number; http: number }[] =>
  nodes.map(({ port, server }) => ({ resp: port, http: server.http.port }))

function temporaryPath(): string {
  const directory = new TemporaryDirectory()
  onTestFinished(() => directory[Symbol.dispose]())
  return directory.path
}

async function start(program: string, args: string[], port: number, env: object = {}): Promise<RunningProxy> {
  const child = spawn(program, args, { env: { ...process.env, ...env } })
  const closed = once(child, 'close')
  onTestFinished(async () => void (child.kill('SIGKILL') && (await closed)))
  const proxy = { url: `http://127.0.0.1:${port}`, log: '' }
  child.stderr.on('data', (chunk) => {
    proxy.log += chunk
  })
  const listens = async (): Promise<void> => {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect').catch(() => Promise.reject(new Error(`${program} does not listen: ${proxy.log}`)))
    socket.destroy()
  }
  await vi.waitFor(listens, { timeout: 30_000, interval: 20 })
  return proxy
}

/** With more health checks in a second. `edit` changes the file further. */
export async function startHaproxy(
  nodes: readonly { resp: number; http: number }[],
  password: string,
  edit: (text: string) => string = String,
): Promise<RunningProxy & { respPort: number }> {
  const [respPort, httpPort] = (await freePorts(2)) as [number, number]
  const text = deployFile('haproxy.cfg')
    .replace('10.0.0.100:7379', `127.0.0.1:${respPort}`)
    .replace('10.0.0.100:7380', `127.0.0.1:${httpPort}`)
    .replace(/10\.0\.0\.(\d):7379/g, (_, n) => `127.0.0.1:${nodes[n - 1]!.resp} port ${nodes[n - 1]!.http}`)
    .replace(/10\.0\.0\.(\d):7380/g, (_, n) => `127.0.0.1:${nodes[n - 1]!.http}`)
    .replaceAll('inter 1s', 'inter 100ms')
  const path = join(temporaryPath(), 'haproxy.cfg')
  writeFileSync(path, edit(text))
  const proxy = await start('haproxy', ['-db', '-f', path], httpPort, { CASKADE_PASSWORD: password })
  return Object.assign(proxy, { respPort })
}

/** As one process, with its files in a temporary directory. `ports`: of the three upstream servers. */
export async function startNginx(
  ports: readonly number[],
  edit: (text: string) => string = String,
): Promise<RunningProxy> {
  const [port, directory] = [await freePort(), temporaryPath()]
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${join(directory, name)};`,
  )
  const text = deployFile('nginx.conf')
    .replace('10.0.0.100:7380', `127.0.0.1:${port}`)
    .replace(/10\.0\.0\.(\d):7380/g, (_, n) => `127.0.0.1:${ports[n - 1]}`)
    .replace(/^http \{/m, `$& ${paths.join(' ')}`)
  const path = join(directory, 'nginx.conf')
  writeFileSync(path, edit(text))
  const settings = `daemon off; master_process off; error_log stderr; pid ${join(directory, 'pid')};`
  return start('nginx', ['-e', 'stderr', '-c', path, '-g', settings], port)
}
