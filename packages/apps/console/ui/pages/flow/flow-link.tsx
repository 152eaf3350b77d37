import { type NodeKind, nodeId } from '../../../src/flow-types.ts'
import { Icon } from '../../components/icon.tsx'
import { path } from '../../lib/api.ts'

/** Opens the flow with only the upstream and downstream of a node. */
export function FlowLink(props: { kind: NodeKind; name: string; variant?: string }) {
  const { kind, name, variant = '' } = props
  const isIconOnly = variant.includes('icon-only')
  return (
    <a
      class={`button ${variant}`}
      href={path`#/flow?focus=${nodeId(kind, name)}`}
      title={isIconOnly ? 'Show flow' : undefined}
      aria-label={isIconOnly ? `Show flow of ${name}` : undefined}
    >
      <Icon name="flow" />
      {!isIconOnly && 'Show flow'}
    </a>
  )
}
