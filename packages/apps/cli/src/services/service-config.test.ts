import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { memorySettings, resolveConfig, type ServiceDefinition } from '@naru/service-kit'
import { expect, it, onTestFinished, vi } from 'vitest'
import { readServiceConfig, serviceConfigReader } from './service-config.ts'
import { serviceLoaders } from './service-loaders.ts'
import type { ServiceStartOptions } from './service-options.ts'

const definition = { environmentPrefix: 'ECHO', keys: {} } as ServiceDefinition

function read(setting: string) {
  vi.stubEnv('PASSWORD', 'p-secret')
  onTestFinished(() => void vi.unstubAllEnvs())
  return readServiceConfig(definition, 0, { set: [setting] } as ServiceStartOptions)
}

it("resolves the placeholders in a service's settings", async () => {
  expect(await read(`sasl.password=\${env:PASSWORD}`)).toMatchObject({
    'sasl.password': 'p-secret',
  })
})

it('rejects a placeholder without a value, and quotes no resolved one', async () => {
  await expect(read(`sasl.password=\${file:/absent:key}`)).rejects.toThrow('Cannot resolve')
  await expect(read(`max.connections=\${env:PASSWORD}`)).rejects.toThrow('[hidden]')
})

it('lowers a default under a memory limit, but not a setting', async () => {
  using limit = vi.spyOn(process, 'constrainedMemory').mockReturnValue(0)
  const buffered = async (setting: string) => (await read(setting))['max.buffered.bytes']
  expect(await buffered('log.level=info')).toBe(64 << 20)
  limit.mockReturnValue(416 << 20)
  expect(await buffered('log.level=info')).toBe(24 << 20)
  expect(await buffered('max.buffered.bytes=100MiB')).toBe(100 << 20)
})

it.each(Object.entries(serviceLoaders))(
  'a large limit keeps the defaults of %s',
  async (_, load) => {
    const service = await load()
    const defaults: Record<string, unknown> = resolveConfig(service, [])
    for (const { name, value } of memorySettings(service, 2 ** 40)) {
      // With 0, the service selects the same number.
      if (defaults[name] !== 0) expect(Number(value), name).toBe(defaults[name])
    }
    expect(() => resolveConfig(service, memorySettings(service, 1))).not.toThrow()
  },
)

it('reads the secrets of the properties file again', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-service-'))
  const config = join(directory.path, 'echo.properties')
  writeFileSync(config, 'sasl.password=old')
  const reread = serviceConfigReader(definition, 0, { config, set: [] })
  writeFileSync(config, 'sasl.password=new')
  expect(await reread()).toMatchObject({ 'sasl.password': 'new' })
})
