import type { Mermaid } from 'mermaid'
import { useData, withBase } from 'vitepress'
import { defineComponent, h, onMounted, ref, watch } from 'vue'

let loaded: Promise<Mermaid> | undefined
let nextId = 0

function loadMermaid(): Promise<Mermaid> {
  loaded ??= new Promise((resolve, reject) => {
    const script = document.createElement('script')
    script.src = withBase('/mermaid.min.js')
    script.onload = () => resolve(Reflect.get(window, 'mermaid'))
    script.onerror = () => reject(new Error(`Cannot load ${script.src}`))
    document.head.append(script)
  })
  return loaded
}

/** Draws a diagram in the browser, in the current color scheme. Shows its source until then. */
export const MermaidDiagram = defineComponent(
  (props: { source: string }) => {
    const { isDark } = useData()
    const svg = ref<string>()

    async function draw(): Promise<void> {
      const mermaid = await loadMermaid()
      mermaid.initialize({
        startOnLoad: false,
        theme: isDark.value ? 'dark' : 'neutral',
        // Wide diagrams are scaled down to the column, so they start with large text.
        themeVariables: { fontSize: '20px' },
      })
      svg.value = (await mermaid.render(`diagram-${nextId++}`, props.source)).svg
    }

    onMounted(() => watch(isDark, draw, { immediate: true }))
    return () =>
      svg.value === undefined
        ? h('pre', { class: 'diagram' }, props.source)
        : h('figure', { class: 'diagram', innerHTML: svg.value })
  },
  { props: ['source'] },
)
