# Makes the short form of a script (script.h): without its optional lines, and with shorter names where C uses none.
/# BEGIN optional/,/# END optional/d
s/aurora_\(become\|exit\|extract\|left\|linger\|move\|rename\|stopping\|unzip\|user\)/_\1/g
