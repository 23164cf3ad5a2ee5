/** Keeps the navigation usable when a page fails to render. */
import { Component, type ReactNode } from 'react'
import { ErrorNotice } from './panel.tsx'

export class PageBoundary extends Component<{ children: ReactNode }, { error?: Error }> {
  override state: { error?: Error } = {}

  static getDerivedStateFromError(error: Error) {
    return { error }
  }

  override render() {
    return this.state.error ? <ErrorNotice error={this.state.error} /> : this.props.children
  }
}
