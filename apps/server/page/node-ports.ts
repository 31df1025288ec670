import type { LiveNode } from '../src/admin/live/update.js'
import { portsFor } from '../src/routing/client-ports.js'

type Addresses = Pick<LiveNode, 'resp' | 'http' | 'tls'>

const isTls = location.protocol === 'https:'

/** The addresses of a node that are of the same kind as that of this page. */
export const portsOf = (node: Addresses) => portsFor(node, isTls)

/** `undefined`: it has no page that this browser can open as it has opened this one. */
export function pageOf(node: Addresses): string | undefined {
  const http = portsOf(node)?.http
  return http && `${location.protocol}//${http}/`
}
