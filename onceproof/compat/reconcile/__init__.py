"""The steps of a reconciliation as release 0.2.0 had them."""
