"""The families of services. Each is a module with these names, and has its account in `accounts/`.

draw(dice, names)            a design, which is correct
mistakes(design)             the mistakes that such a design can have
describe(design)             its `Description`
Programs(design, servers)    its running programs; `front` serves requests with `handle`, and `read` answers a GET
"""
