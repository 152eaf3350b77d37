import { Code } from '../../components/code.tsx'
import { ParamSelect } from '../../components/controls.tsx'
import { Page, Stats } from '../../components/layout.tsx'
import { ServiceLoaded, useServiceQuery } from '../../components/service-page.tsx'
import { Loaded } from '../../components/status.tsx'
import { path } from '../../lib/api.ts'
import { formatName } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'
import { useParam } from '../../lib/router.ts'
import { Diff } from './diff.tsx'
import { RegisterSchema, type SubjectVersion, schemaText, schemaTypes } from './register-schema.tsx'

function useVersion(subject: string, version: string | undefined) {
  return useQuery<SubjectVersion>(
    version && path`/registry/subjects/${subject}/versions/${version}`,
    Infinity,
  )
}

export function Subject({ name }: { name: string }) {
  const versions = useServiceQuery<number[]>('registry', path`/subjects/${name}/versions`)
  const config = useServiceQuery<{ compatibilityLevel: string }>(
    'registry',
    path`/config/${name}?defaultToGlobal=true`,
  )
  const latest = versions.data?.at(-1)?.toString()
  const shown = useVersion(name, useParam('version') || latest)
  const base = useVersion(name, useParam('compare') || undefined).data
  return (
    <Page
      title={name}
      parent={['Schemas', '#/schemas']}
      actions={shown.data && <RegisterSchema base={shown.data} />}
    >
      <ServiceLoaded service="registry" query={versions}>
        {(numbers) => {
          const choices = Object.fromEntries(numbers.map((number) => [number, `Version ${number}`]))
          return (
            <>
              <Stats
                items={{
                  Format: shown.data ? schemaTypes[shown.data.schemaType ?? 'AVRO'] : '–',
                  'Schema id': shown.data?.id ?? '–',
                  Versions: numbers.length,
                  Compatibility: formatName(config.data?.compatibilityLevel ?? '–'),
                }}
              />
              <div class="card">
                <div class="toolbar">
                  <ParamSelect
                    label="Show"
                    name="version"
                    fallback={latest ?? ''}
                    choices={choices}
                  />
                  <ParamSelect
                    label="Compare with"
                    name="compare"
                    choices={{ '': 'Nothing', ...choices }}
                  />
                </div>
                <Loaded query={shown}>
                  {(version) => {
                    const language = version.schemaType === 'PROTOBUF' ? 'text' : 'json'
                    return base ? (
                      <Diff before={schemaText(base)} after={schemaText(version)} />
                    ) : (
                      <Code text={version.schema} language={language} />
                    )
                  }}
                </Loaded>
              </div>
            </>
          )
        }}
      </ServiceLoaded>
    </Page>
  )
}
