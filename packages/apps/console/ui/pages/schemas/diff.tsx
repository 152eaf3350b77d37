import { diffLines } from 'diff'
import { useMemo } from 'preact/hooks'
import { Notice } from '../../components/status.tsx'

const timeoutMs = 500

export function Diff({ before, after }: { before: string; after: string }) {
  const changes = useMemo(
    () => diffLines(`${before}\n`, `${after}\n`, { timeout: timeoutMs }),
    [before, after],
  )
  if (changes === undefined)
    return <Notice tone="warn">These versions differ too much to be compared.</Notice>
  return (
    <div class="code diff">
      <pre>
        {changes.map(({ added, removed, value }, index) => {
          const Tag = added ? 'ins' : removed ? 'del' : 'span'
          const sign = added ? '+' : removed ? '−' : ' '
          return <Tag key={index}>{value.trimEnd().replace(/^/gm, `${sign} `)}</Tag>
        })}
      </pre>
    </div>
  )
}
