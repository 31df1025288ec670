import { spawnSync } from 'node:child_process'

/**
 * A command that runs another one with a network, mounts and processes of its own. The kernel removes them all when it
 * ends, even after `kill -9`, and nothing outside can collide with them. If this machine has none: the reason.
 */
export function isolatingCommand(): { command: string[] } | { reason: string } {
  const user = process.getuid?.() === 0 ? [] : ['--map-root-user']
  const namespaces = [...user, '--net', '--mount', '--pid', '--mount-proc', '--kill-child']
  const command = ['setpriv', '--pdeathsig', 'KILL', 'unshare', ...namespaces]
  const trial = 'ip link add name b0 type bridge && ip link add name v0 type veth && nft add table ip trial'
  const { status, error, stderr } = spawnSync(command[0]!, [...command.slice(1), 'sh', '-c', trial])
  if (status === 0) return { command }
  return { reason: `they need root on Linux, with ip and nft (${error?.message ?? stderr.toString().trim()})` }
}
