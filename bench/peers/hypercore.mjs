// Measures Hypercore like bench/kept_topic.py: a publisher appends events in batches, and then a newcomer in another
// process replicates the log (noise, TCP on loopback), verifies it and reads all events in order. Run both on the same
// machine. Nothing here fetches the package that this needs.
//
// Usage: node bench/peers/hypercore.mjs FOLDER [--events N] [--batch N]
//   FOLDER has node_modules with hypercore 11, which needs Node.js 22: npm install --prefix FOLDER hypercore@11
//
// Both processes use Hypercore's own storage in a temporary folder, with its default settings. As its README advises,
// the newcomer asks for the whole range with `download`. A read stream alone would request one block at a time.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const bodySize = 128 // bytes, as in kept_topic.py
const load = (folder) => createRequire(resolve(folder, 'index.js'))('hypercore')
const rate = (events, began) => (events / ((performance.now() - began) / 1000)).toFixed(0)

function event(number) {
  const body = Buffer.alloc(bodySize, '.')
  body.writeUInt32LE(number)
  return body
}

// --- the newcomer's process ---

async function runNewcomer(folder, storage, key, port, events) {
  const Hypercore = load(folder)
  const core = new Hypercore(storage, Buffer.from(key, 'hex'))
  await core.ready()
  const began = performance.now()
  const socket = connect({ host: '127.0.0.1', port, noDelay: true })
  socket.pipe(core.replicate(true)).pipe(socket)
  await core.download({ start: 0, end: events }).done()
  const downloaded = rate(events, began)
  let next = 0
  for await (const body of core.createReadStream({ start: 0, end: events }))
    if (body.readUInt32LE() !== next++) throw new Error('an event is out of order')
  if (next !== events) throw new Error('events are missing')
  console.log(`a newcomer reads and verifies: ${rate(events, began)} events/s (the download alone: ${downloaded})`)
  process.exit(0) // the measurement is over
}

// --- the publisher, which is the parent ---

async function measure(folder, scratch, events, batch) {
  const Hypercore = load(folder)
  const core = new Hypercore(join(scratch, 'publisher'))
  await core.ready()
  const bodies = Array.from({ length: events }, (_, number) => event(number))
  const began = performance.now()
  for (let first = 0; first < events; first += batch) await core.append(bodies.slice(first, first + batch))
  console.log(`a publisher appends in batches of ${batch}: ${rate(events, began)} events/s`)

  const server = createServer({ noDelay: true }, (socket) => {
    const stream = core.replicate(false)
    for (const end of [socket, stream]) end.on('error', () => {}) // the newcomer ends without closing
    socket.pipe(stream).pipe(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const newcomer = fork(fileURLToPath(import.meta.url),
    ['--newcomer', folder, join(scratch, 'newcomer'), core.key.toString('hex'), server.address().port, events])
  const [code] = await once(newcomer, 'exit')
  server.close()
  await core.close()
  if (code !== 0) throw new Error('the newcomer has failed')
}

const [first, ...options] = process.argv.slice(2)
if (first === '--newcomer') {
  const [folder, storage, key, port, events] = options
  process.on('disconnect', () => process.exit(1))
  await runNewcomer(folder, storage, key, Number(port), Number(events))
} else if (!first || first.startsWith('-')) {
  console.error('usage: node hypercore.mjs FOLDER [--events N] [--batch N]\n  FOLDER has node_modules with hypercore 11')
  process.exit(2)
} else {
  const value = (name, otherwise) => options.includes(name) ? Number(options[options.indexOf(name) + 1]) : otherwise
  const scratch = mkdtempSync(join(tmpdir(), 'hypercore-'))
  try {
    await measure(first, scratch, value('--events', 100000), value('--batch', 100))
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}
