/** True for `localhost`, 127.0.0.0/8 and ::1, also in brackets or as an IPv4-mapped address. */
export function isLoopback(host: string): boolean {
  if (host === 'localhost' || host === '127.0.0.1') return true
  const address = host.replace(/^\[(.*)\]$/, '$1').replace(/^::ffff:/i, '')
  return /^localhost$/i.test(address) || address === '::1' || /^127(?:\.\d{1,3}){3}$/.test(address)
}
