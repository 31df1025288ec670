export interface Finding {
  /** `problem`: something is broken now. `warning`: something may break later. */
  readonly level: 'problem' | 'warning'
  readonly text: string
  readonly advice: string
}

export const problem = (text: string, advice: string): Finding => ({ level: 'problem', text, advice })
export const warning = (text: string, advice: string): Finding => ({ level: 'warning', text, advice })
