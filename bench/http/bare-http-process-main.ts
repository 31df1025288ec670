// The least that a server on `node:http` can do for a GET or PUT of one key: it sends a fixed answer of the same form.
import { createServer } from 'node:http'

const record = `{"key":"key:00000000","value":"${'v'.repeat(100)}","version":1000000,"timestamp":1790000000000}`
const written = '{"success":true,"version":1000000}'

createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
  const answer = (body: string, ...more: string[]) => {
    const type = 'application/json; charset=utf-8'
    response.writeHead(200, ['etag', '"1000000"', ...more, 'content-type', type, 'content-length', `${body.length}`])
    response.end(body)
  }
  if (request.method === 'GET') answer(record, 'vary', 'accept')
  else request.on('data', () => {}).on('end', () => answer(written))
}).listen(Number(process.argv[2]), '127.0.0.1')
