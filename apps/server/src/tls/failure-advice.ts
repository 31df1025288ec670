/** Advice for failed TLS connections, by Node.js or OpenSSL error code. */
const advice: readonly (readonly [RegExp, string])[] = [
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/, 'this port does not speak TLS'],
  [/CERTIFICATE_REQUIRED/, 'it requires a client certificate: give one with --tls-cert-file and --tls-key-file'],
  [/ALTNAME_INVALID/, 'its certificate is for another host'],
  [/^CERT_HAS_EXPIRED/, 'its certificate has expired'],
  [/^CERT_NOT_YET_VALID/, 'its certificate is not valid yet: check the clocks of both machines'],
  [
    /SELF_SIGNED|UNABLE_TO_(VERIFY|GET)|CERT_SIGNATURE/,
    'its certificate is not from a trusted authority: give that authority with --tls-ca-file. ' +
      'A root is not enough if the other side does not send its intermediate certificates',
  ],
]

/** Returns an explanation of a failed TLS handshake for the command-line user, or `undefined` for any other error. */
export const tlsFailureOf = ({ code = '', message }: NodeJS.ErrnoException): string | undefined =>
  advice.find(([pattern]) => pattern.test(code === 'EPROTO' ? message.toUpperCase().replaceAll(' ', '_') : code))?.[1]
