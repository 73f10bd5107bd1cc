// A real broker for a test. It needs `sekali` on the PATH; copy this file into your project.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'

/**
 * Starts a node on a free port, until the end of the test.
 * @param {import('node:test').TestContext} t
 * @returns {Promise<string>} its address
 */
export async function startBroker(t) {
  const data = await mkdtemp(join(tmpdir(), 'sekali-'))
  const args = ['serve', '--data', data, '--listen', '127.0.0.1:0', '--admin', 'none']
  args.push('--set', 'sekali.log.level=warn', '--set', 'group.initial.rebalance.delay.ms=0')

  const node = spawn('sekali', args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(node, 'exit')
  t.after(async () => {
    node.kill()
    await exited
    await rm(data, { recursive: true })
  })

  for await (const line of createInterface({ input: node.stdout })) {
    const ready = line.match(/is ready on (\S+)/)
    if (ready) return ready[1]
  }
  throw new Error('sekali did not start')
}

/**
 * Waits for some committed records, and returns the values of all that there are.
 * @param {string} broker
 * @param {string} topic
 * @param {number} atLeast
 * @returns {Promise<string[]>}
 */
export async function read(broker, topic, atLeast) {
  /** @param {string} until */
  const consume = (until) =>
    promisify(execFile)('sekali', ['consume', topic, until, '-b', broker], { timeout: 60_000 })

  await consume(`--count=${atLeast}`)
  const { stdout } = await consume('--exit-at-end')
  return stdout.trimEnd().split('\n')
}
