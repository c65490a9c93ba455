// Applies the chosen theme before the first paint. The default is the system's theme.

try {
  const theme = localStorage.getItem('skald.theme');
  if (theme) document.documentElement.dataset.theme = theme;
} catch {
  // Without local storage, use the system's theme.
}
