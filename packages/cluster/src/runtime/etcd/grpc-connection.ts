import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2'
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { unescape as percentDecoded } from 'node:querystring'
import { connect as connectTls, type SecureContextOptions } from 'node:tls'
import { pushChunk } from '@caskade/engine/internal'
import { encodeMessage, type Fields, Message } from './protobuf.js'

const timeoutMs = 3000
const responseBytesMax = 8 << 20
/** Size of the gRPC message header: a compression flag byte and the message length. */
const headerBytes = 5

/** An HTTP/2 connection for unary gRPC calls. Close it after an error. */
export class GrpcConnection {
  /** Headers that are sent with each call. */
  readonly metadata: Record<string, string> = {}
  readonly #socket: Socket
  readonly #session: ClientHttp2Session

  constructor(endpoint: string, tls: SecureContextOptions) {
    const url = new URL(endpoint)
    const isSecure = url.protocol === 'https:'
    const [host, port] = [url.hostname.replace(/^\[|\]$/g, ''), Number(url.port || (isSecure ? 443 : 80))]
    // Create the socket here, so that `close` can destroy it. A destroyed HTTP/2 session would wait for the peer to
    // close its end.
    this.#socket = isSecure
      ? connectTls({ ...tls, host, port, ALPNProtocols: ['h2'], ...(isIP(host) === 0 && { servername: host }) })
      : connectTcp({ host, port })
    // Session errors can be ignored, because they also fail the calls.
    this.#session = connect(url, { createConnection: () => this.#socket }).on('error', () => {})
  }

  call(path: string, request: Fields): Promise<Message> {
    let timer: NodeJS.Timeout
    const response = new Promise<Buffer>((resolve, reject) => {
      timer = setTimeout(() => reject(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs)
      const grpc = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' }
      const stream = this.#session.request({ ...grpc, ...this.metadata })
      const chunks: Buffer[] = []
      let length = 0
      const headers: IncomingHttpHeaders = {}
      for (const event of ['response', 'trailers']) stream.on(event, (more) => Object.assign(headers, more))
      stream.on('data', (chunk: Buffer) => {
        pushChunk(chunks, chunk)
        length += chunk.length
        if (length > responseBytesMax) stream.destroy(new Error('the response from etcd is too long'))
      })
      stream.on('error', (error) => reject(error.cause ?? error))
      stream.on('close', () => {
        if (headers['grpc-status'] === '0') resolve(Buffer.concat(chunks))
        else
          reject(
            new Error(
              percentDecoded(
                String(headers['grpc-message'] ?? 'no gRPC response; check whether the URL needs http or https'),
              ),
            ),
          )
      })
      const bytes = Buffer.concat([Buffer.alloc(headerBytes), encodeMessage(request)])
      bytes.writeUInt32BE(bytes.length - headerBytes, 1)
      stream.end(bytes)
    })
    return response.then((bytes) => new Message(bytes.subarray(headerBytes))).finally(() => clearTimeout(timer))
  }

  close(): void {
    this.#session.destroy()
    this.#socket.destroy()
  }
}
