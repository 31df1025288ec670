import { execFileSync, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { NodeConfig } from '@caskade/server'
import { nodeFlags, Program } from '@caskade/server/processes'

const entry = fileURLToPath(new URL('./machine-main.js', import.meta.url))

/** Only root can mount loop devices, and not in most containers. */
export const canRunMachines =
  spawnSync('unshare', ['--mount', 'sh', '-c', 'test -w "$(losetup --find)" && mkfs.ext4 -V && perl -v']).status === 0

/** Only the node sees these mounts, and they end with it. */
const boot = [
  'mount -o loop image disk',
  'mount --bind boot-id /proc/sys/kernel/random/boot_id',
  'mount --bind shm /dev/shm',
  'exec "$@"',
].join(' && ')
/** EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: from now on, nothing reaches the device. */
export const shutDown =
  'open(my $disk, "<", $ARGV[0]) or die $!; ioctl($disk, 0x8004587d, my $flags = pack("L", 2)) or die $!'

export interface Ports {
  readonly resp: number
  readonly http: number
  readonly peer: number
}

/** A node in a process that has its own ext4 file system, boot id, shared memory and wall clock. */
export class Machine {
  readonly ports: Ports
  /** These two count from the next start on. */
  config: Partial<NodeConfig>
  clockOffsetMs = 0
  /** Resolves when the process has ended. */
  ended: Promise<unknown> = Promise.resolve()
  readonly #directory: string
  #process: Program | undefined

  constructor(directory: string, ports: Ports, config: Partial<NodeConfig>) {
    this.#directory = directory
    this.ports = ports
    this.config = { dataDir: 'disk/data', respPort: ports.resp, httpPort: ports.http, peerPort: ports.peer, ...config }
    mkdirSync(join(directory, 'disk'), { recursive: true })
    const image = join(directory, 'image')
    writeFileSync(image, '')
    truncateSync(image, 512 << 20)
    execFileSync('mkfs.ext4', ['-q', '-m', '0', image])
    this.#reboot()
  }

  #reboot(): void {
    writeFileSync(join(this.#directory, 'boot-id'), randomUUID())
    rmSync(join(this.#directory, 'shm'), { recursive: true, force: true })
    mkdirSync(join(this.#directory, 'shm'))
  }

  /** The path of its file system, while the node runs. */
  get disk(): string {
    return `/proc/${this.#process!.pid}/cwd/disk`
  }

  /** Of the latest start, with the log. */
  get output(): string {
    return this.#process?.output ?? ''
  }

  get isRunning(): boolean {
    return this.#process !== undefined && this.#process.exit === undefined
  }

  /** Resolves when the node is ready. If it ends before, rejects with its output. */
  async start(): Promise<void> {
    const cwd = this.#directory
    while (execFileSync('losetup', ['--associated', 'image'], { cwd }).length > 0) await delay(20)
    const node = [process.execPath, ...nodeFlags, entry, JSON.stringify([this.config, this.clockOffsetMs])]
    this.#process = new Program(['unshare', '--mount', 'sh', '-c', boot, 'sh', ...node], { cwd })
    this.ended = this.#process.ended
    await this.#process.printed(/The node is ready/)
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.child.kill(signal)
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.signal(signal)
    await this.ended
  }

  /** All of them stop at the same moment, and lose what the kernel has not written to their disks. */
  static async cutPower(machines: readonly Machine[], { keepsBootId = false } = {}): Promise<void> {
    for (const machine of machines) machine.signal('SIGSTOP')
    for (const machine of machines) {
      execFileSync('perl', ['-e', shutDown, machine.disk])
      if (!keepsBootId) machine.#reboot()
    }
    await Promise.all(machines.map((machine) => machine.stop('SIGKILL')))
  }

  async get<Answer>(path: string): Promise<Answer> {
    return (await fetch(`http://127.0.0.1:${this.ports.http}/api/v1/${path}`)).json() as Answer
  }
}
