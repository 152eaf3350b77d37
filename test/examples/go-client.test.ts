// The Go client: its generated stubs, and its README against a real cluster.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { isPrepared } from '../support/example-programs.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'

const library = join(root, 'clients', 'go')
const exec = promisify(execFile)
const timeoutMs = 900_000
const go = (...args: string[]) => run('go', ['-C', library, ...args], { timeoutMs })
const temporaryDirectory = () => mkdtempDisposableSync(join(tmpdir(), 'naru-go-'))

describe.skipIf(!isPrepared('go'))('clients/go', () => {
  it('has current stubs', async () => {
    using out = temporaryDirectory()
    // buf starts the plugins concurrently, and each would compile the packages that they share.
    for (const plugin of ['protoc-gen-go', 'protoc-gen-go-grpc'])
      await go('tool', plugin, '--version')
    await exec(join(root, 'node_modules/.bin/buf'), ['generate', '-o', out.path], { cwd: library })
    const stubsIn = (cwd: string) => globSync('**/*.pb.go', { cwd }).sort()
    const remedy = 'run npx --no-install buf generate in clients/go'
    expect(stubsIn(library), remedy).toEqual(stubsIn(out.path))
    const differing = stubsIn(library).filter(
      (file) => !readFileSync(join(library, file)).equals(readFileSync(join(out.path, file))),
    )
    expect(differing, remedy).toEqual([])
  })
})

describe.skipIf(!isPrepared('go'))('clients/go and its README, on a cluster', () => {
  const resources = new AsyncDisposableStack()
  let cluster: TestCluster
  let cwd: string
  let env: NodeJS.ProcessEnv

  beforeAll(async () => {
    cwd = resources.use(temporaryDirectory()).path
    cluster = resources.use(await TestCluster.prepare())
    env = { ...process.env, NARU: root, NARU_GRPC: (await cluster.enableGrpc()).join() }
    await exec('sh', ['-ec', codeBlocks('sh').join('')], { cwd, env })
    const [program = '', ...fragments] = codeBlocks('go')
    for (const [name, code] of Object.entries({ program, fragments: programOf(fragments) })) {
      writeFileSync(join(cwd, 'main.go'), code)
      await exec('sh', ['-c', `go mod tidy && go build -o ${name}`], { cwd })
    }
    await go('build', '-o', join(cwd, 'positions'), './testdata/positions')
    await cluster.startAll()
  })
  afterAll(() => resources.disposeAsync())

  /** Starts a program. `interrupt` presses Ctrl-C after its first output, and returns all of it. */
  function start(name: string, ...args: string[]) {
    const child = spawn(join(cwd, name), args, { env, stdio: ['ignore', 'pipe', 'inherit'] })
    onTestFinished(() => void child.kill('SIGKILL'))
    const closed = once(child, 'close')
    let output = ''
    child.stdout.on('data', (chunk) => {
      output += chunk
    })
    const printed = once(child.stdout, 'data')
    return {
      async interrupt() {
        await Promise.race([printed, closed])
        child.kill('SIGINT')
        expect(await closed).toEqual([0, null])
        return output
      },
    }
  }
  const fragment = (method: string) => run(join(cwd, 'fragments'), [method], { env })

  it('produces, resumes its group after Ctrl-C, and tails', async () => {
    expect(await start('program').interrupt()).toBe('0: ada ordered tea\n')
    expect(await start('program').interrupt()).toBe('1: ada ordered tea\n')
    await fragment('ProduceAsync')
    expect(await fragment('Tail')).toBe('tea\ntea\ntea\nmilk\n')
    for (const method of ['ConsumeBatches', 'NewConsumer'])
      expect(await start('fragments', method).interrupt()).toMatch(/^inserted [1-4]\n/)
  })

  it('stores the position of each commit and seek', async () => {
    const steps = (await run(join(cwd, 'positions'), [], { env })).trimEnd().split('\n')
    // Each step is followed by the committed offset and the lag.
    expect(steps).toEqual([
      'exists true',
      'seek 6 4',
      'poll@6 6 4',
      'commit 8 2',
      'earliest 0 10',
      'poll@0 0 10',
      'latest 10 0',
      'time 3 7',
      'poll@3 3 7',
      'close 3 7',
    ])
  })

  it('creates a topic, and works it as a queue', async () => {
    await fragment('CreateTopic')
    await fragment('CreateTopic')
    await using client = await connect(cluster.bootstrap)
    await using producer = client.producer()
    for (const value of ['ada@example.com', 'invalid'])
      await producer.send({ topic: 'jobs', key: 'same partition', value })
    const worker = start('fragments', 'Work')
    const deadLetters = await eventually('the invalid job is a dead letter', async () => {
      const records = client.consume('dlq.mailer', { from: 'earliest', untilEnd: true })
      const values = await Array.fromAsync(records, ({ value }) => String(value)).catch(() => [])
      return values.length > 0 ? values : undefined
    })
    expect(deadLetters).toEqual(['invalid'])
    expect(await worker.interrupt()).toBe('<ada@example.com>\n')
    await fragment('Dial')
  })
})

function codeBlocks(language: string): string[] {
  const readme = readFileSync(join(library, 'README.md'), 'utf8')
  const blocks = readme.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 'gs'))
  return [...blocks].map(([, code = '']) => code)
}

/** A program whose argument selects a fragment, by the first client method that it calls. */
function programOf(fragments: readonly string[]): string {
  const entries = fragments.map(
    (code) => `"${/client\.(\w+)/.exec(code)?.[1]}": func() error {\n${code}},`,
  )
  return `package main
    import ("context"; "errors"; "fmt"; "log"; "net/mail"; "os"; "os/signal"; "time")
    import ("naru.dev/naru"; "naru.dev/naru/adminpb")
    func sendMail(_ context.Context, to *mail.Address) error { fmt.Println(to); return nil }
    func insert(_ context.Context, r []naru.Record) error { fmt.Println("inserted", len(r)); return nil }
    func main() {
      ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt)
      client, _ := naru.NewClient(naru.Config{})
      fragments := map[string]func() error{${entries.join('\n')}}
      if err := fragments[os.Args[1]](); err != nil { log.Fatal(err) }
    }`
}
