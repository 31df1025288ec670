import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { caskadePath } from '@caskade/server/processes'

/** It needs root, ip and curl. */
export const canRunContainers: boolean =
  spawnSync('unshare', [
    ...'--net --mount --uts --pid --fork --mount-proc sh -c'.split(' '),
    'ip link add name v0 type veth && ip link add name b0 type bridge && curl --version',
  ]).status === 0

/** What a platform makes of a manifest. */
export interface ContainerSpec {
  readonly hostname: string
  /** By which it is found. */
  readonly names: readonly string[]
  /** Published on the host, as HOST:OUTER:INNER. */
  readonly ports?: readonly string[]
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** By the path inside, which is /dev/shm or below /var/lib or /run: a directory outside. */
  readonly mounts: Readonly<Record<string, string>>
}

export interface Container {
  readonly address: string
  readonly output: () => string
  /** Resolves to the exit code. */
  stop(signal?: NodeJS.Signals): Promise<number | null>
}

/**
 * Runs `caskade` as process 1, with a network interface, host name, /etc/hosts and mounts of its own. Their network is
 * connected to nothing else. Each start gets a new address.
 */
export class Containers implements AsyncDisposable {
  readonly #directory: string
  readonly #hostsPath: string
  readonly #addresses = new Map<string, string>()
  readonly #network: ChildProcess
  readonly #running: Container[] = []

  static async open(directory: string): Promise<Containers> {
    const setUp =
      'ip link add name switch type bridge && ip address add 10.1.0.1/24 dev switch && ip link set switch up && ip link set lo up && echo && exec cat'
    const network = spawn('unshare', ['--net', 'sh', '-c', setUp])
    await once(network.stdout, 'data')
    return new Containers(directory, network)
  }

  private constructor(directory: string, network: ChildProcess) {
    this.#directory = directory
    this.#hostsPath = join(directory, 'hosts')
    this.#network = network
    writeFileSync(this.#hostsPath, '')
  }

  /** Its names lead to it from `publish` on. */
  start({ hostname, args, env, mounts }: ContainerSpec): Container {
    const number = this.#running.length + 2
    const [address, network] = [`10.1.0.${number}`, this.#network.pid]
    const setUp = [
      `ip link add name eth0 type veth peer name port${number} netns ${network}`,
      `nsenter --target ${network} --net ip link set dev port${number} master switch up`,
      `ip address add ${address}/24 dev eth0 && ip link set eth0 up && ip link set lo up`,
      `hostname ${hostname} && mount --bind '${this.#hostsPath}' /etc/hosts`,
      'mount -t tmpfs none /var/lib && mount -t tmpfs none /run && mount -t tmpfs none /dev/shm',
      ...Object.entries(mounts).map(([inside, outside]) => `mkdir -p ${inside} && mount --bind '${outside}' ${inside}`),
      'exec unshare --pid --fork --kill-child --mount-proc env -i "$@"',
    ]
    const command = [...Object.entries(env).map((each) => each.join('=')), process.execPath, caskadePath, ...args]
    const child = spawn('unshare', ['--net', '--mount', '--uts', 'sh', '-c', setUp.join(' && '), 'sh', ...command])
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
    const ended = once(child, 'close')
    const container: Container = {
      address,
      output: () => output,
      async stop(signal = 'SIGTERM') {
        if (signal === 'SIGKILL') child.kill(signal)
        else
          process.kill(
            Number.parseInt(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8'), 10),
            signal,
          )
        return (await ended)[0]
      },
    }
    this.#running.push(container)
    return container
  }

  publish({ names }: ContainerSpec, { address }: Container): void {
    for (const name of names) this.#addresses.set(name, address)
    writeFileSync(this.#hostsPath, Array.from(this.#addresses, ([name, each]) => `${each} ${name}\n`).join(''))
  }

  /** From another machine of the network, with the authority `ca.crt` of the directory. Resolves to the status, a blank and the body. */
  async curl({ address }: Container, port: number, path: string, ...options: string[]): Promise<string> {
    const curl = [
      'curl',
      '--silent',
      '--noproxy',
      '*',
      '--write-out',
      '%{http_code}',
      ...options,
      ...['--cacert', join(this.#directory, 'ca.crt'), '--connect-to', `::${address}:`],
      `https://localhost:${port}${path}`,
    ]
    const stdout = await this.onHost(curl)
    return `${stdout.slice(-3)} ${stdout.slice(0, -3)}`
  }

  /** Runs a program in the network namespace of the bridge, where the names of containers do not resolve. Resolves to its output. */
  async onHost(command: readonly string[]): Promise<string> {
    return (await promisify(execFile)('nsenter', ['--target', `${this.#network.pid}`, '--net', ...command])).stdout
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running.map((container) => container.stop('SIGKILL')))
    this.#network.kill()
  }
}
