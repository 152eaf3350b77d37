import { type CompatibilityLevel, checkCompatibility, parseSchema } from '@naru/schemas'
import { type RegistryConfig, type Schema, SchemaRegistryClient } from '@naru/serdes'

const failure = (status: number, code: number) =>
  Response.json({ error_code: code, message: `error ${code}` }, { status })

/** A registry with one subject, which checks compatibility within groups. */
export class FakeRegistry {
  readonly versions: Schema[] = []
  level: CompatibilityLevel = 'BACKWARD'
  config: RegistryConfig | undefined
  /** `denied` forbids changes of the config, and `ignored` accepts them without effect. */
  groups: 'supported' | 'denied' | 'ignored' = 'supported'

  readonly fetch = async (url: string, { method, body }: RequestInit) => {
    const path = new URL(url).pathname.replace(/^\/(subjects|config)\/[^/]+/, '/$1/S')
    const result = this.#handle(`${method} ${path}`, JSON.parse((body as string) ?? '{}'))
    return result instanceof Response ? result : Response.json(result)
  }

  readonly client = new SchemaRegistryClient({ urls: 'http://registry', fetch: this.fetch })

  #handle(route: string, body: Schema & RegistryConfig): object {
    switch (route) {
      case 'GET /config':
        return { compatibilityLevel: this.level }
      case 'GET /config/S':
        if (this.config === undefined) return failure(404, 40408)
        return { ...this.config, compatibilityLevel: this.config.compatibility }
      case 'PUT /config/S':
        if (this.groups === 'denied') return failure(403, 40301)
        if (this.groups === 'supported') this.config = { ...this.config, ...body }
        return body
      case 'POST /subjects/S':
        return this.#version(this.versions.findIndex(({ schema }) => schema === body.schema) + 1)
      case 'POST /subjects/S/versions':
        return this.#register(body)
      case 'GET /subjects/S/versions/latest':
        return this.#version(this.versions.length)
      default:
        return this.#version(Number(route.split('/').at(-1)))
    }
  }

  #version(id: number): object {
    return id === 0 ? failure(404, 40403) : { ...this.versions[id - 1], id, version: id }
  }

  #register(request: Schema): object {
    const known = this.versions.findIndex(({ schema }) => schema === request.schema)
    if (known >= 0) return { id: known + 1 }
    const entry = { metadata: this.versions.at(-1)?.metadata, ...request }
    const groupOf = ({ metadata }: Schema) =>
      metadata?.properties?.[this.config?.compatibilityGroup ?? '']
    const parse = ({ schemaType, schema }: Schema) => parseSchema({ schemaType, schema })
    const priorVersions = this.versions
      .filter((other) => groupOf(other) === groupOf(entry))
      .slice(-1)
    const level = this.config?.compatibility ?? this.level
    const conflicts = checkCompatibility({ level }, parse(entry), priorVersions.map(parse))
    return conflicts.length > 0 ? failure(409, 409) : { id: this.versions.push(entry) }
  }
}
