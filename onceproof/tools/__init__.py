"""Scripts that maintain this repository: its generated pages and its pinned hashes."""
