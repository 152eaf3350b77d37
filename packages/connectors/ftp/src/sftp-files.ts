import { type ConfigOf, ConnectError, RetriableError } from '@naru/connect-api'
import ssh2 from 'ssh2'
import { fingerprintOf, parseHostKey } from './host-keys.ts'
import type { sftpKeys } from './keys.ts'
import {
  type FileVersion,
  pathHint,
  type RemoteFile,
  type RemoteFiles,
  timeoutMs,
} from './remote-files.ts'

type Callback<Result> = (error: Error | null | undefined, result?: Result) => void

const { NO_SUCH_FILE, PERMISSION_DENIED } = ssh2.utils.sftp.STATUS_CODE
const chunkBytes = 255 * 1024
const networkHint = 'Check sftp.host, sftp.port and the server.'

export class SftpFiles implements RemoteFiles {
  readonly #config: ConfigOf<typeof sftpKeys>
  readonly #client = new ssh2.Client()
  #session: ssh2.SFTPWrapper | undefined
  /** Why the connection ended. The library never completes a request after that. */
  #failure: Error | undefined
  #rejectPending: (error: Error) => void = () => {}

  constructor(config: ConfigOf<typeof sftpKeys>) {
    this.#config = config
    this.#client.on('error', (error) => this.#fail(error))
    this.#client.on('close', () => this.#fail(new Error('the server closed the connection')))
  }

  async list(directory: string, accepts: (name: string) => boolean): Promise<RemoteFile[]> {
    const entries = await this.#attempt<ssh2.FileEntryWithStats[]>(
      `Listing ${directory}`,
      (sftp, done) => sftp.readdir(directory, done),
    )
    return entries
      .filter(({ filename, attrs }) => attrs.isFile() && accepts(filename))
      .map(({ filename, attrs }) => ({ name: filename, ...versionOf(attrs) }))
  }

  stat(path: string): Promise<FileVersion | undefined> {
    return this.#attempt(`Inspecting ${path}`, (sftp, done) =>
      sftp.stat(path, (error, stats) =>
        done(codeOf(error) === NO_SUCH_FILE ? null : error, stats && versionOf(stats)),
      ),
    )
  }

  async *read(path: string, start: number): AsyncIterable<Buffer> {
    const subject = `Reading ${path}`
    const handle = await this.#attempt<Buffer>(subject, (sftp, done) => sftp.open(path, 'r', done))
    try {
      for (let position = start; ;) {
        const buffer = Buffer.allocUnsafe(chunkBytes)
        const length = await this.#attempt<number>(subject, (sftp, done) =>
          sftp.read(handle, buffer, 0, chunkBytes, position, done),
        )
        if (length === 0) return
        position += length
        yield buffer.subarray(0, length)
      }
    } finally {
      if (this.#failure === undefined) this.#session?.close(handle, () => {})
    }
  }

  rename(from: string, to: string): Promise<void> {
    return this.#attempt(`Moving ${from} to ${to}`, (sftp, done) => sftp.rename(from, to, done))
  }

  delete(path: string): Promise<void> {
    return this.#attempt(`Deleting ${path}`, (sftp, done) => sftp.unlink(path, done))
  }

  [Symbol.dispose](): void {
    this.#fail(new Error('the connection is closed'))
    this.#client.destroy()
  }

  async #attempt<Result>(
    subject: string,
    call: (sftp: ssh2.SFTPWrapper, done: Callback<Result>) => void,
  ): Promise<Result> {
    const session = this.#session ?? (await this.#connect())
    try {
      return await this.#call<Result>((done) => call(session, done))
    } catch (cause) {
      const message = `${subject} failed: ${(cause as Error).message}`
      const code = codeOf(cause)
      if (code === NO_SUCH_FILE || code === PERMISSION_DENIED)
        throw new ConnectError(message, { cause, hint: pathHint })
      throw new RetriableError(message, { cause, hint: networkHint })
    }
  }

  async #connect(): Promise<ssh2.SFTPWrapper> {
    const config = this.#config
    const address = `${config['sftp.host']}:${config['sftp.port']}`
    const trusted = config['sftp.host.key'].flatMap((text) => parseHostKey(text) ?? [])
    let untrusted: string | undefined
    const hostVerifier = (key: Buffer) => {
      const fingerprint = fingerprintOf(key)
      if (trusted.some((each) => each.fingerprint === fingerprint)) return true
      if (config['sftp.host.key.verification']) untrusted = fingerprint
      return untrusted === undefined
    }
    // A server has several keys, and must present one of a type that we know.
    const algorithms = trusted.every((each) => each.algorithms)
      ? [...new Set(trusted.flatMap((each) => each.algorithms) as ssh2.ServerHostKeyAlgorithm[])]
      : []
    try {
      await this.#call((done) => {
        this.#client.once('ready', () => done(null))
        this.#client.connect({
          host: config['sftp.host'],
          port: config['sftp.port'],
          ...credentialsOf(config),
          ...(algorithms.length > 0 && { algorithms: { serverHostKey: algorithms } }),
          hostVerifier,
          readyTimeout: timeoutMs,
          keepaliveInterval: timeoutMs / 4,
        })
      })
      this.#client.setNoDelay(true)
      this.#session = await this.#call<ssh2.SFTPWrapper>((done) => this.#client.sftp(done))
      this.#session.on('error', (error: Error) => this.#fail(error))
      this.#session.on('close', () => this.#fail(new Error('the server closed the session')))
      return this.#session
    } catch (cause) {
      throw loginFailure(address, cause as Error, untrusted)
    }
  }

  #call<Result>(start: (done: Callback<Result>) => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) throw this.#failure
      this.#rejectPending = reject
      start((error, result) => (error ? reject(error) : resolve(result as Result)))
    })
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#rejectPending(this.#failure)
  }
}

function credentialsOf(config: ConfigOf<typeof sftpKeys>): ssh2.ConnectConfig {
  const { 'sftp.password': password, 'sftp.private.key': privateKey } = config
  return {
    username: config['sftp.username'],
    ...(password && { password }),
    ...(privateKey && { privateKey, passphrase: config['sftp.passphrase'] }),
  }
}

function loginFailure(address: string, cause: Error, untrusted: string | undefined): ConnectError {
  if (untrusted !== undefined) {
    return new ConnectError(`The host key of ${address} is not trusted: ${untrusted}`, {
      hint: "Confirm the fingerprint with the server's operator, and add it to sftp.host.key.",
    })
  }
  const { level, code } = cause as { level?: string; code?: string }
  const message = `Logging in to ${address} failed: ${cause.message || code}`
  if (level === 'client-authentication' || cause.message.includes('privateKey')) {
    const hint = 'Check sftp.username, and sftp.password or sftp.private.key and sftp.passphrase.'
    return new ConnectError(message, { cause, hint })
  }
  return new RetriableError(message, { cause, hint: networkHint })
}

function versionOf({ size, mtime }: ssh2.Stats): FileVersion {
  return { size, modifiedAt: mtime * 1000 }
}

function codeOf(error: unknown): unknown {
  return (error as { code?: unknown } | null | undefined)?.code
}
