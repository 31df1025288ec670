import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

/** Whether the etcd tests can run. Besides the programs, they need Linux, where all of 127.0.0.0/8 is loopback. */
export const hasEtcd = (): boolean =>
  process.platform === 'linux' &&
  ['etcd', 'etcdctl', 'openssl'].every((name) => spawnSync('which', [name]).status === 0)

/**
 * An etcd member in a child process. It has its own loopback address, so that no other process takes its ports while it
 * is stopped.
 */
export class EtcdProcess implements AsyncDisposable {
  readonly host: string
  readonly directory = mkdtempSync(join(tmpdir(), 'caskade-etcd-'))
  readonly url: string
  readonly #data = join(this.directory, 'data')
  readonly #peerUrl: string
  #child: ChildProcess | undefined

  /** The `host` determines etcd's cluster id. */
  constructor(scheme = 'http', host = `127.${randomInt(100, 255)}.${randomInt(255)}.${randomInt(1, 255)}`) {
    this.host = host
    this.#peerUrl = `http://${host}:12380`
    this.url = `${scheme}://${this.host}:12379`
  }

  #identity(members: readonly EtcdProcess[]): string[] {
    const cluster = members.map((member) => `${member.host}=${member.#peerUrl}`)
    const own = [`--name=${this.host}`, `--data-dir=${this.#data}`, `--initial-advertise-peer-urls=${this.#peerUrl}`]
    return [...own, `--initial-cluster=${cluster}`]
  }

  async start(flags: readonly string[] = [], members: readonly EtcdProcess[] = [this]): Promise<this> {
    const urls = [
      `--listen-client-urls=${this.url}`,
      `--advertise-client-urls=${this.url}`,
      `--listen-peer-urls=${this.#peerUrl}`,
    ]
    const quick = ['--heartbeat-interval=20', `--election-timeout=${members.length * 100}`, '--bcrypt-cost=4']
    const child = spawn('etcd', [...this.#identity(members), ...urls, ...quick, ...flags], {
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    this.#child = child
    let log = ''
    await new Promise<void>((resolve, reject) => {
      child.on('exit', () => reject(new Error(`etcd has ended:\n${log}`)))
      child.stderr.on('data', (text) => {
        log = log.slice(-2000) + text
        if (/serving (insecure )?client/.test(log)) resolve()
      })
    })
    return this
  }

  async kill(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit')
  }

  /** Suspends the process, so that it stops responding while its connections stay open. */
  pause(): void {
    this.#child!.kill('SIGSTOP')
  }

  async etcdctl(...args: string[]): Promise<string> {
    const flags = [`--endpoints=${this.url}`, '--dial-timeout=30s', '--command-timeout=30s']
    return (await promisify(execFile)('etcdctl', [...flags, ...args])).stdout
  }

  /** Restarts etcd from a snapshot. A non-default `token` gives it a different cluster id. */
  async restore(snapshot: string, token = 'etcd-cluster'): Promise<this> {
    await this.kill()
    rmSync(this.#data, { recursive: true, force: true })
    await this.etcdctl('snapshot', 'restore', snapshot, ...this.#identity([this]), `--initial-cluster-token=${token}`)
    return this.start()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    rmSync(this.directory, { recursive: true, force: true })
  }
}
