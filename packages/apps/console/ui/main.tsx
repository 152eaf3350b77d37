import 'uplot/dist/uPlot.min.css'
import './styles/tokens.css'
import './styles/layout.css'
import './styles/controls.css'
import './styles/data.css'
import './styles/timeline.css'
import { render } from 'preact'
import { App } from './shell/app.tsx'

render(<App />, document.body)
