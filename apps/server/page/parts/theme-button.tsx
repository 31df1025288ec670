const { dataset } = document.documentElement
dataset.theme = localStorage.getItem('theme') ?? ''

/** Toggles between the system's colour theme and the opposite one. */
function switchTheme(): void {
  const other = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark'
  dataset.theme = dataset.theme === other ? '' : other
  localStorage.setItem('theme', dataset.theme)
}

export const ThemeButton = () => (
  <button
    type="button"
    class="theme"
    title="Switch between dark and light"
    aria-label="Switch between dark and light"
    onClick={switchTheme}
  >
    <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
      <circle cx="8" cy="8" r="7" fill="none" stroke="currentColor" stroke-width="1.5" />
      <path d="M8 1a7 7 0 0 1 0 14z" fill="currentColor" />
    </svg>
  </button>
)
