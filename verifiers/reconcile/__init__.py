"""Compare existing input topics with existing outputs, while their pipeline runs."""
